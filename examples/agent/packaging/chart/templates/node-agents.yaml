{{- $name := include "tidegate.name" . }}
{{- with .Values.nodeAgents }}
{{- if .enabled }}
{{- /* Releases from several namespaces can share the machines, and the namespace of their node agents. */}}
{{- $node := printf "%s-node-%s" $name (sha256sum $.Release.Namespace | trunc 5) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $node }}
  namespace: {{ .namespace | default $.Release.Namespace | quote }}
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
    path = {{ print "/var/log/containers/" .logs | replace "NAMESPACE" $.Release.Namespace | toJson }}
    container_logs = true
    join_stack_traces = true
    {{- end }}

    [[integration]]
    name = "central"
    sink = "tidegate"
    urls = [
      {{- range until (int $.Values.replicas) }}
      "http://{{ $name }}-{{ . }}.{{ include "tidegate.headless" $ }}.{{ $.Release.Namespace }}.svc:2115",
      {{- end }}
    ]
    token = { file = "/run/secrets/tidegate/node-token" }
    allow_http = true
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $node }}
  namespace: {{ .namespace | default $.Release.Namespace | quote }}
spec:
  selector:
    matchLabels:
      app: {{ $node }}
  template:
    metadata:
      labels:
        app: {{ $node }}
    spec:
      {{- include "tidegate.pod" (merge (pick . "nodeSelector" "tolerations") (pick $.Values "imagePullSecrets" "priorityClassName")) | nindent 6 }}
      # Root owns the container logs and the state folder.
      securityContext:
        runAsUser: 0
      containers:
        - {{ include "tidegate.container" $ | indent 10 | trim }}
          env:
            - name: MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
          resources: {{- toYaml .resources | nindent 12 }}
          volumeMounts:
            - { name: configuration, mountPath: /etc/tidegate }
            - { name: secrets, mountPath: /run/secrets/tidegate, readOnly: true }
            - { name: state, mountPath: /var/lib/tidegate }
            {{- if .logs }}
            - { name: containers, mountPath: /var/log/containers, readOnly: true }
            - { name: pods, mountPath: /var/log/pods, readOnly: true }
            {{- end }}
            {{- range $index, $path := .volumes }}
            - { name: volume-{{ $index }}, mountPath: {{ print "/host" $path | quote }}, readOnly: true, mountPropagation: HostToContainer }
            {{- end }}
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
{{- end }}
{{- end }}
