{{- $name := include "tidegate.name" . -}}
# Gives each agent a DNS name, for other agents and for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "tidegate.headless" . }}
  labels:
    app: {{ $name }}
    app.kubernetes.io/name: tidegate
spec:
  clusterIP: None
  # An agent that cannot save is not ready, but still sends new alerts.
  publishNotReadyAddresses: true
  selector:
    app: {{ $name }}
  ports:
    - name: status
      port: 2115
{{- if not .Values.service.headless }}
---
# For the page, the API and notifications. A standby forwards to the active agent.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  {{- if eq (int .Values.replicas) 1 }}
  publishNotReadyAddresses: true
  {{- end }}
  selector:
    app: {{ $name }}
  ports:
    - name: status
      port: 2115
{{- end }}
{{- with .Values.ingress }}
{{- if .enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  annotations: {{ toJson .annotations }}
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
  name: {{ $name }}
  labels: {{ toJson .Values.serviceMonitor.labels }}
spec:
  # The rules in docs/prometheus/alerts.yml need job="tidegate".
  jobLabel: app.kubernetes.io/name
  # Only the headless Service has this label, so each agent is scraped once.
  selector:
    matchLabels:
      app: {{ $name }}
  endpoints:
    - port: status
{{- end }}
