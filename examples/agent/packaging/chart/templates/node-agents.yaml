{{- if ne (toString .Values.enabled) "false" }}
{{- $namespace := include "tidegate.targetNamespace" . }}
{{- $name := include "tidegate.resourceName" . }}
{{- with .Values.nodeAgents }}
{{- if .enabled }}
{{- $node := include "tidegate.nodeName" $ }}
{{- $workload := dict "root" $ "name" $node "namespace" (.namespace | default $namespace) "values" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "tidegate.metadata" $workload | nindent 2 }}
data:
  tidegate.toml: |
    state_dir = "/var/lib/tidegate"

    [status]
    listen = "0.0.0.0:2115"

    [[source]]
    type = "host"
    cluster = {{ toJson $.Values.kurrentdb.cluster }}
    node = { env = "MACHINE" }
    cgroup = false
    volumes = [{{ range .volumes }}{{ print "/host" . | toJson }},{{ end }}]
    {{- if .logs }}

    [[source]]
    type = "tail"
    cluster = {{ toJson $.Values.kurrentdb.cluster }}
    node = { env = "MACHINE" }
    path = {{ print "/var/log/containers/" .logs | replace "NAMESPACE" $namespace | toJson }}
    container_logs = true
    join_stack_traces = true
    {{- end }}

    [[integration]]
    name = "central"
    sink = "tidegate"
    {{- if .tlsSecret }}
    urls = ["https://{{ $name }}-0.{{ include "tidegate.headless" $ }}.{{ $namespace }}.svc:2116"]
    ca_file = "/run/secrets/node-tls/ca.crt"
    {{- else }}
    urls = [
      {{- range until (include "tidegate.replicas" $ | int) }}
      "http://{{ $name }}-{{ . }}.{{ include "tidegate.headless" $ }}.{{ $namespace }}.svc:2115",
      {{- end }}
    ]
    allow_http = true
    {{- end }}
    token = { file = "/run/secrets/tidegate/node-token" }
{{- include "tidegate.account" $workload }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "tidegate.metadata" $workload | nindent 2 }}
spec:
  {{- with .updateStrategy }}
  updateStrategy: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      app: {{ $node }}
  template:
    metadata:
      labels: {{- include "tidegate.podLabels" $workload | nindent 8 }}
      {{- with .podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "tidegate.pod" $workload | nindent 6 }}
      {{- with .affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      # Root owns the container logs and the state directory.
      securityContext: {{- .podSecurityContext | default (dict "runAsUser" 0) | toYaml | nindent 8 }}
      containers:
        - {{ include "tidegate.container" $workload | indent 10 | trim }}
          env: {{- include "tidegate.env" .env | nindent 12 }}
            - name: MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          resources: {{- toYaml .resources | nindent 12 }}
          volumeMounts:
            - { name: configuration, mountPath: /etc/tidegate }
            - { name: secrets, mountPath: /run/secrets/tidegate, readOnly: true }
            - { name: state, mountPath: /var/lib/tidegate }
            {{- if .tlsSecret }}
            - { name: node-tls, mountPath: /run/secrets/node-tls, readOnly: true }
            {{- end }}
            {{- if .logs }}
            - { name: containers, mountPath: /var/log/containers, readOnly: true }
            - { name: pods, mountPath: /var/log/pods, readOnly: true }
            {{- end }}
            {{- range $index, $path := .volumes }}
            - { name: volume-{{ $index }}, mountPath: {{ print "/host" $path | quote }}, readOnly: true, mountPropagation: HostToContainer }
            {{- end }}
            {{- with .extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with .extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: configuration
          configMap:
            name: {{ $node }}
        - name: secrets
          secret:
            secretName: {{ quote $.Values.existingSecret }}
            defaultMode: 0400
            items:
              - { key: node-token, path: node-token }
        {{- with .tlsSecret }}
        - name: node-tls
          secret:
            secretName: {{ quote . }}
            # The private key stays with the central agent.
            items:
              - { key: ca.crt, path: ca.crt }
        {{- end }}
        - name: state
          hostPath: { path: /var/lib/{{ $node }}, type: DirectoryOrCreate }
        {{- if .logs }}
        - name: containers
          hostPath: { path: /var/log/containers, type: Directory }
        - name: pods
          hostPath: { path: /var/log/pods, type: Directory }
        {{- end }}
        {{- range $index, $path := .volumes }}
        - name: volume-{{ $index }}
          hostPath: { path: {{ quote $path }}, type: Directory }
        {{- end }}
        {{- with .extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
