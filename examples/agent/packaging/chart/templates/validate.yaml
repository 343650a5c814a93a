{{- if ne (toString .Values.enabled) "false" }}
{{- $name := include "tidegate.resourceName" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
{{- fail (printf "the name %q must start with a letter and have at most 52 letters, digits and hyphens; use another release name, or set fullnameOverride" $name) }}
{{- end }}
{{- with .Values }}
{{- /* Other charts have these four values. The schema allows them, because its errors cannot name an alternative. */}}
{{- if hasKey .ingress "hosts" }}
{{- fail "ingress.hosts is not supported; set ingress.host to the host name of the status page" }}
{{- end }}
{{- if hasKey .ingress "tls" }}
{{- fail "ingress.tls is not supported; the Ingress always uses TLS, so set only ingress.tlsSecret to the name of the certificate Secret" }}
{{- end }}
{{- if hasKey . "persistence" }}
{{- fail "persistence is not supported; each agent always has a volume, so set only storage.size and storage.className" }}
{{- end }}
{{- if hasKey . "podDisruptionBudget" }}
{{- fail "podDisruptionBudget is not supported; `replicas: 2` creates a budget with maxUnavailable: 1" }}
{{- end }}
{{- if and .replicaCount (gt (int .replicas) (int .replicaCount)) }}
{{- fail "replicas is 2, but its alias replicaCount is 1; remove one of them" }}
{{- end }}
{{- $exposed := ne (.service.type | default "ClusterIP") "ClusterIP" }}
{{- if and .service.headless (or $exposed (ne (.service.port | default 2115 | int) 2115)) }}
{{- fail "service.headless allows only the type ClusterIP and the port 2115; remove service.type and service.port" }}
{{- end }}
{{- if not (regexMatch `(?m)^\s*\[\[\s*integration\s*\]\]` .config) }}
{{- fail "config has no [[integration]], so no alerts would be sent; add one" }}
{{- end }}
{{- if not (regexMatch `^(\s|#.*\n)*\[` .config) }}
{{- fail "config must start with a table; move top-level keys to topLevel.config" }}
{{- end }}
{{- if and .kurrentdb.username (contains "http://" (join " " .kurrentdb.nodes)) (not (contains "allow_http" (toString .kurrentdb.config))) }}
{{- fail "kurrentdb.nodes has an http:// address, which would expose the password; use https://, or set kurrentdb.username to \"\"" }}
{{- end }}
{{- if and .ingress.enabled (not .ingress.host) }}
{{- fail "ingress.host is empty; set it to the host name of the status page" }}
{{- end }}
{{- if and (or .ingress.enabled $exposed (gt (include "tidegate.replicas" $ | int) 1)) (not .status.token) }}
{{- fail "status.token is false; set it to true for an Ingress, a NodePort, a LoadBalancer or two replicas" }}
{{- end }}
{{- if and .nodeAgents.enabled (not (or .nodeAgents.nodeSelector (.nodeAgents.affinity).nodeAffinity)) }}
{{- fail "nodeAgents.nodeSelector is empty; set it to the labels of the machines that run KurrentDB, or set nodeAgents.affinity.nodeAffinity" }}
{{- end }}
{{- $shared := gt (include "tidegate.replicas" $ | int) 1 }}
{{- if and .nodeAgents.enabled $shared (or .nodeAgents.tlsSecret (not .nodeAgents.allowHttp)) }}
{{- fail (include "tidegate.shardNodesError" $) }}
{{- end }}
{{- if and .nodeAgents.enabled (not (or .nodeAgents.tlsSecret .nodeAgents.allowHttp)) }}
{{- fail (include "tidegate.nodeTlsError" $) }}
{{- end }}
{{- /* Releases before 0.1.8 do not start with allow_http in [shared_state]. */}}
{{- $version := regexFind `^v?\d+\.\d+\.\d+$` (.image.tag | default "") }}
{{- if and $shared $version (semverCompare (print "<0.1.8, <" $.Chart.AppVersion) ($version | default "0.0.0")) }}
{{- fail (printf "image.tag is %s, which is too old for two replicas with this chart; set it to %s" $version $.Chart.AppVersion) }}
{{- end }}
{{- end }}
{{- end }}
