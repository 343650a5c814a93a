{{- if ne (toString .Values.enabled) "false" }}
{{- /* toJson quotes text for TOML, which accepts the same escapes. */ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tidegate.metadata" (dict "root" . "name" (include "tidegate.resourceName" .)) | nindent 2 }}
data:
  tidegate.toml: |
    state_dir = "/var/lib/tidegate"
    {{- with .Values.topLevel.config }}{{ trim . | nindent 4 }}{{ end }}
    {{- if gt (include "tidegate.replicas" $ | int) 1 }}

    [shared_state]
    shard = {{ toJson .Values.shard }}
    postgres = { file = "/run/secrets/tidegate/postgres-url" }
    token = { file = "/run/secrets/tidegate/agents-token" }
    advertise = { env = "TIDEGATE_ADVERTISE" }
    # The two agents exchange tokens and requests over plain HTTP inside the cluster.
    allow_http = true
    {{- end }}

    [status]
    listen = "0.0.0.0:2115"
    {{- if .Values.status.token }}
    token = { file = "/run/secrets/tidegate/status-token" }
    {{- end }}
    {{- if and .Values.ingress.enabled (not (regexMatch `(?m)^\s*external_url\b` (toString .Values.status.config))) }}
    external_url = {{ print "https://" .Values.ingress.host | toJson }}
    {{- end }}
    {{- with .Values.status.config }}{{ trim . | nindent 4 }}{{ end }}
    {{- if .Values.intake.enabled }}

    [intake]
    token = { file = "/run/secrets/tidegate/intake-token" }

    [[source]]
    type = "alertmanager"
    {{- end }}
    {{- with .Values.kurrentdb }}

    [[source]]
    type = "kurrentdb"
    cluster = {{ toJson .cluster }}
    nodes = {{ toJson .nodes }}
    {{- if not (regexMatch `(?m)^\s*runs_on\b` (toString .config)) }}
    runs_on = "kubernetes"
    {{- end }}
    {{- if .username }}
    credentials = { username = {{ toJson .username }}, password = { file = "/run/secrets/tidegate/kurrentdb-password" } }
    {{- end }}
    {{- if .caSecret }}
    ca_file = "/run/secrets/kurrentdb/ca.crt"
    {{- end }}
    {{- with .config }}{{ trim . | nindent 4 }}{{ end }}
    {{- end }}
    {{- if .Values.nodeAgents.enabled }}

    [[source]]
    type = "agents"
    token = { file = "/run/secrets/tidegate/node-token" }
    {{- if .Values.nodeAgents.tlsSecret }}
    listen = "0.0.0.0:2116"
    tls_certificate = "/run/secrets/node-tls/tls.crt"
    tls_key = "/run/secrets/node-tls/tls.key"
    {{- end }}
    kurrentdb_logs = {{ not (empty .Values.nodeAgents.logs) }}
    {{- range $key, $machines := dict "nodes" .Values.nodeAgents.expected "removed" .Values.nodeAgents.removed }}
    {{- if $machines }}
    {{ $key }} = [{{ range $machines }}{{ contains "/" . | ternary . (print $.Values.kurrentdb.cluster "/" .) | toJson }},{{ end }}]
    {{- end }}
    {{- end }}
    {{- end }}
{{ trim .Values.config | nindent 4 }}
{{- end }}
