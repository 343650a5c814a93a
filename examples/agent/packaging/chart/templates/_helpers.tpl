{{/*
Template names are shared with a parent chart, so these differ from the names that `helm create` generates.
`helm upgrade --reuse-values` ignores the new values.yaml, so any value added after 0.1.1 can be missing.
*/}}

{{- define "tidegate.resourceName" -}}
{{- /* Not the alias: under a new name, an upgraded agent would start with an empty volume. */}}
{{- $suffix := .Values.nameOverride | default "tidegate" }}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride }}
{{- else if contains $suffix .Release.Name }}{{ .Release.Name }}
{{- else }}{{ .Release.Name }}-{{ $suffix }}
{{- end }}
{{- end }}

{{- define "tidegate.targetNamespace" -}}
{{ .Values.namespaceOverride | default .Release.Namespace }}
{{- end }}

{{- define "tidegate.replicas" -}}
{{ .Values.replicaCount | default .Values.replicas }}
{{- end }}

{{- define "tidegate.headless" -}}
{{ include "tidegate.resourceName" . }}{{ if not .Values.service.headless }}-agents{{ end }}
{{- end }}

{{/* Releases from several namespaces can share the machines, and the namespace of their node agents. */}}
{{- define "tidegate.nodeName" -}}
{{ include "tidegate.resourceName" . }}-node-{{ include "tidegate.targetNamespace" . | sha256sum | trunc 5 }}
{{- end }}

{{/* The Secret with the certificate of the port for node agents, or nothing if the agent has no such port. */}}
{{- define "tidegate.nodeTlsSecret" -}}
{{ if .Values.nodeAgents.enabled }}{{ .Values.nodeAgents.tlsSecret | default "" }}{{ end }}
{{- end }}

{{/* Renders the fields of a map that are not empty, each after a line break. */}}
{{- define "tidegate.fields" -}}
{{- range $key, $value := . }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes root and name, and optionally namespace, labels and annotations. */}}
{{- define "tidegate.metadata" -}}
{{- $values := .root.Values }}
{{- $labels := mergeOverwrite (omit ($values.commonLabels | default dict) "app") (.labels | default dict) }}
{{- $annotations := mergeOverwrite (dict) ($values.commonAnnotations | default dict) (.annotations | default dict) -}}
name: {{ .name }}
{{- include "tidegate.fields" (dict "namespace" (.namespace | default $values.namespaceOverride) "labels" $labels "annotations" $annotations) }}
{{- end }}

{{- define "tidegate.imageReference" -}}
{{- with .Values.image }}
{{- /* global.imageRegistry would change the image of existing subcharts. */}}
{{- with .registry }}{{ trimSuffix "/" . }}/{{ end }}
{{- .repository }}:{{ .tag | default $.Chart.AppVersion }}{{ with .digest }}@{{ . }}{{ end }}
{{- end }}
{{- end }}

{{/* Renders a probe from a list of two maps: the defaults, and the fields that override them. */}}
{{- define "tidegate.probe" -}}
{{- $probe := mergeOverwrite (dict "httpGet" (dict "path" "/health/live" "port" "status") "timeoutSeconds" 5) (first .) (last . | default dict) }}
{{- if pick $probe "exec" "tcpSocket" "grpc" }}{{ $probe = omit $probe "httpGet" }}{{ end }}
{{- toYaml $probe }}
{{- end }}

{{/* The remaining templates take a workload: root, name, namespace, and values (the top level, or nodeAgents). */}}

{{- define "tidegate.createdAccount" -}}
{{- $account := .values.serviceAccount | default dict }}
{{- if dig "create" $account.annotations $account }}{{ $account.name | default .name }}{{ end }}
{{- end }}

{{- define "tidegate.account" -}}
{{- with include "tidegate.createdAccount" . }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "tidegate.metadata" (dict "root" $.root "name" . "namespace" $.namespace "annotations" $.values.serviceAccount.annotations) | nindent 2 }}
{{- end }}
{{- end }}

{{- define "tidegate.podLabels" -}}
{{ mergeOverwrite (dict) (.root.Values.commonLabels | default dict) (.values.podLabels | default dict) (dict "app" .name) | toYaml }}
{{- end }}

{{- define "tidegate.container" -}}
name: tidegate
image: {{ include "tidegate.imageReference" .root | quote }}
args: ["run", "--config", "/etc/tidegate/tidegate.toml", "--watch-config"{{ range .values.extraArgs }}, {{ toJson . }}{{ end }}]
terminationMessagePolicy: FallbackToLogsOnError
ports:
  - name: status
    containerPort: 2115
  {{- if .servesNodes }}
  - name: node-agents
    containerPort: 2116
  {{- end }}
# A start can convert the state of an earlier version, for up to ten minutes.
startupProbe: {{- include "tidegate.probe" (list (dict "failureThreshold" 60) .values.startupProbe) | nindent 2 }}
livenessProbe: {{- include "tidegate.probe" (list (dict "failureThreshold" 6) .values.livenessProbe) | nindent 2 }}
{{- $restricted := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- /* The profile of a container would override that of its pod. */}}
{{- $_ := set $restricted "seccompProfile" ((.values.podSecurityContext).seccompProfile | default (dict "type" "RuntimeDefault") | deepCopy) }}
securityContext: {{- mergeOverwrite $restricted (.values.securityContext | default dict) | toYaml | nindent 2 }}
{{- include "tidegate.fields" (dict "imagePullPolicy" .root.Values.image.pullPolicy "envFrom" .values.envFrom) }}
{{- end }}

{{- define "tidegate.pod" -}}
{{- $pullSecrets := list }}
{{- range .root.Values.imagePullSecrets | default (.root.Values.global).imagePullSecrets }}
{{- $pullSecrets = append $pullSecrets (ternary (dict "name" .) . (kindIs "string" .)) }}
{{- end -}}
terminationGracePeriodSeconds: {{ dig "terminationGracePeriodSeconds" 30 (pick .values "terminationGracePeriodSeconds") }}
automountServiceAccountToken: {{ (.values.serviceAccount).automount | default false }}
enableServiceLinks: false
{{- include "tidegate.fields" (pick .values "nodeSelector" "tolerations" "topologySpreadConstraints" "hostAliases" "dnsPolicy" "dnsConfig") }}
{{- include "tidegate.fields" (dict
  "imagePullSecrets" $pullSecrets
  "initContainers" .values.extraInitContainers
  "priorityClassName" (.values.priorityClassName | default .root.Values.priorityClassName)
  "serviceAccountName" (include "tidegate.createdAccount" . | default (.values.serviceAccount).name)) }}
{{- end }}

{{/* Renders a list of variables, and then those with which the agent names its pod in commands. */}}
{{- define "tidegate.env" -}}
{{- $env := . | default list }}
{{- range $name, $field := dict "POD" "metadata.name" "TIDEGATE_NAMESPACE" "metadata.namespace" }}
{{- $isSet := false }}
{{- range $env }}{{ if eq .name $name }}{{ $isSet = true }}{{ end }}{{ end }}
{{- if not $isSet }}{{ $env = append $env (dict "name" $name "valueFrom" (dict "fieldRef" (dict "fieldPath" $field))) }}{{ end }}
{{- end }}
{{- toYaml $env }}
{{- end }}
