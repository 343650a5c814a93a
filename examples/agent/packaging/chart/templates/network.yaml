{{- if ne (toString .Values.enabled) "false" }}
{{- $name := include "tidegate.resourceName" . }}
{{- $service := .Values.service }}
{{- $custom := dict "labels" (omit ($service.labels | default dict) "app") "annotations" $service.annotations }}
{{- $headless := dict "root" . "name" (include "tidegate.headless" .) "labels" (dict "app" $name "app.kubernetes.io/name" "tidegate") -}}
# Gives each agent a DNS name, for other agents and for Prometheus.
apiVersion: v1
kind: Service
metadata:
  {{- include "tidegate.metadata" (merge $headless (ternary $custom (dict) (not (empty $service.headless)))) | nindent 2 }}
spec:
  clusterIP: None
  # An agent that cannot save is not ready, but still sends new alerts.
  publishNotReadyAddresses: true
  selector:
    app: {{ $name }}
  ports:
    - name: status
      port: 2115
    {{- if include "tidegate.nodeTlsSecret" . }}
    - name: node-agents
      port: 2116
    {{- end }}
{{- if not .Values.service.headless }}
---
# For the page, the API and notifications. A standby forwards to the active agent.
apiVersion: v1
kind: Service
metadata:
  {{- include "tidegate.metadata" (merge (dict "root" . "name" $name) $custom) | nindent 2 }}
spec:
  {{- if ne ($service.type | default "ClusterIP") "ClusterIP" }}
  {{- include "tidegate.fields" (pick $service "type" "loadBalancerClass" "loadBalancerSourceRanges") | trim | nindent 2 }}
  {{- end }}
  {{- if eq (include "tidegate.replicas" $ | int) 1 }}
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    app: {{ $name }}
  ports:
    - name: status
      port: {{ $service.port | default 2115 }}
      targetPort: 2115
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
{{- end }}
{{- with .Values.ingress }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "tidegate.metadata" (dict "root" $ "name" $name "labels" .labels "annotations" .annotations) | nindent 2 }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ quote .host }}]
      {{- with .tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $name }}
                port: { name: status }
{{- end }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "tidegate.metadata" (dict "root" . "name" $name "namespace" .Values.serviceMonitor.namespace "labels" .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  {{- if .Values.serviceMonitor.namespace }}
  namespaceSelector:
    matchNames: [{{ include "tidegate.targetNamespace" . | quote }}]
  {{- end }}
  # The rules in docs/prometheus/alerts.yml need job="tidegate".
  jobLabel: app.kubernetes.io/name
  # Only the headless Service has this label, so each agent is scraped once.
  selector:
    matchLabels:
      app: {{ $name }}
  endpoints:
    - port: status
      {{- with include "tidegate.fields" (omit .Values.serviceMonitor "enabled" "labels" "namespace") }}{{ trim . | nindent 6 }}{{ end }}
{{- end }}
{{- end }}
