{{- if ne (toString .Values.enabled) "false" }}
{{- $name := include "tidegate.resourceName" . }}
{{- $nodeTls := include "tidegate.nodeTlsSecret" . }}
{{- $workload := dict "root" . "name" $name "values" .Values "servesNodes" $nodeTls }}
{{- $env := concat (.Values.env | default list) (.Values.extraEnv | default list) }}
{{- $shared := gt (include "tidegate.replicas" $ | int) 1 }}
{{- $restart := list .Values.shard .Values.topLevel.config }}
{{- /* An agent that started without this key of [shared_state] would refuse every reload. */}}
{{- if $shared }}{{ $restart = append $restart "allow_http" }}{{ end }}
{{- /* The address of each replica needs the chart's own POD. */}}
{{- range $env }}{{ if and $shared (eq .name "POD") }}{{ $env = without $env . }}{{ end }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "tidegate.metadata" $workload | nindent 2 }}
spec:
  serviceName: {{ include "tidegate.headless" . }}
  {{- if $shared }}
  # In an upgrade, the new standby must be running before the other agent stops.
  minReadySeconds: 10
  {{- else }}
  # Without [shared_state], a second replica would send every alert again.
  {{- end }}
  replicas: {{ include "tidegate.replicas" . }}
  # The default waits until the pod is ready, so a pod with a wrong image would never be replaced.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: {{ $name }}
  template:
    metadata:
      labels: {{- include "tidegate.podLabels" $workload | nindent 8 }}
      annotations:
        # Covers only settings that need a restart. The agent reloads the others, and keeps running if they are invalid.
        checksum/restart: {{ $restart | toJson | sha256sum | trunc 16 | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "tidegate.pod" $workload | nindent 6 }}
      {{- if or $shared .Values.affinity }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- end }}
      {{- if and $shared (not (hasKey (.Values.affinity | default dict) "podAntiAffinity")) }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: {{ $name }}
      {{- end }}
      securityContext:
        {{- .Values.podSecurityContext | default (dict "runAsNonRoot" true "runAsUser" 10001 "fsGroup" 10001) | toYaml | nindent 8 }}
      containers:
        - {{ include "tidegate.container" $workload | indent 10 | trim }}
          env: {{- include "tidegate.env" $env | nindent 12 }}
          {{- if $shared }}
            - name: TIDEGATE_ADVERTISE
              value: http://$(POD).{{ include "tidegate.headless" . }}:2115
          # /health/ready fails on the active agent while the database does, but that agent still sends new alerts.
          {{- end }}
          readinessProbe:
            {{- $path := ternary "/health/live" "/health/ready" $shared }}
            {{- include "tidegate.probe" (list (dict "httpGet" (dict "path" $path)) .Values.readinessProbe) | nindent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: configuration, mountPath: /etc/tidegate }
            - { name: secrets, mountPath: /run/secrets/tidegate, readOnly: true }
            - { name: state, mountPath: /var/lib/tidegate }
            {{- if .Values.kurrentdb.caSecret }}
            - { name: authority, mountPath: /run/secrets/kurrentdb, readOnly: true }
            {{- end }}
            {{- if $nodeTls }}
            - { name: node-tls, mountPath: /run/secrets/node-tls, readOnly: true }
            {{- end }}
            {{- range $index, $secret := .Values.extraSecrets }}
            - { name: extra-{{ $index }}, mountPath: {{ print "/run/secrets/extra/" $secret | quote }}, readOnly: true }
            {{- end }}
            {{- with concat (.Values.extraVolumeMounts | default list) (.Values.volumeMounts | default list) }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with .Values.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: configuration
          configMap:
            name: {{ $name }}
        - name: secrets
          secret:
            secretName: {{ quote .Values.existingSecret }}
            defaultMode: 0440
        {{- with .Values.kurrentdb.caSecret }}
        - name: authority
          secret:
            secretName: {{ quote . }}
            # Without the CA certificate, the agent must still start and report the problem.
            optional: true
            items:
              - { key: {{ quote $.Values.kurrentdb.caKey }}, path: ca.crt }
        {{- end }}
        {{- with $nodeTls }}
        - name: node-tls
          secret:
            secretName: {{ quote . }}
            # Without the certificate, the agent must still start and report the problem.
            optional: true
            defaultMode: 0440
        {{- end }}
        {{- range $index, $secret := .Values.extraSecrets }}
        - name: extra-{{ $index }}
          secret:
            secretName: {{ quote $secret }}
            optional: true
            defaultMode: 0440
        {{- end }}
        {{- with concat (.Values.extraVolumes | default list) (.Values.volumes | default list) }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: ["ReadWriteOnce"]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
{{- include "tidegate.account" $workload }}
{{- if $shared }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "tidegate.metadata" $workload | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: {{ $name }}
{{- end }}
{{- end }}
