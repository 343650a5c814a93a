{{- define "tidegate.name" -}}
{{ .Release.Name }}{{ if not (contains "tidegate" .Release.Name) }}-tidegate{{ end }}
{{- end }}

{{- define "tidegate.headless" -}}
{{ include "tidegate.name" . }}{{ if not .Values.service.headless }}-agents{{ end }}
{{- end }}

{{- define "tidegate.container" -}}
name: tidegate
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
args: ["run", "--config", "/etc/tidegate/tidegate.toml", "--watch-config"]
terminationMessagePolicy: FallbackToLogsOnError
ports:
  - name: status
    containerPort: 2115
# A start can convert the state of an earlier version, for up to ten minutes.
startupProbe:
  httpGet: { path: /health/live, port: status }
  timeoutSeconds: 5
  failureThreshold: 60
livenessProbe:
  httpGet: { path: /health/live, port: status }
  timeoutSeconds: 5
  failureThreshold: 6
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: ["ALL"]
  seccompProfile:
    type: RuntimeDefault
{{- end }}

{{/* Takes the optional fields of a pod, and omits the empty ones. */}}
{{- define "tidegate.pod" -}}
terminationGracePeriodSeconds: 30
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $key, $value := . }}
{{- if $value }}
{{ dict $key $value | toYaml }}
{{- end }}
{{- end }}
{{- end }}
