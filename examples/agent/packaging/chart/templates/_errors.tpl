{{/* The errors of validate.yaml that have several lines. */}}

{{- define "tidegate.nodeTlsError" -}}
{{- $namespace := include "tidegate.targetNamespace" . }}
{{- $name := include "tidegate.resourceName" . }}
{{- $secret := print $name "-node-tls" -}}
nodeAgents.tlsSecret is empty, so node agents would send their token and the logs over plain HTTP. Create a certificate:

  openssl req -x509 -newkey rsa:2048 -nodes -days 3650 -subj /CN=tidegate -keyout node-tls.key -out node-tls.crt \
    -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:{{ $name }}-0.{{ include "tidegate.headless" . }}.{{ $namespace }}.svc
  kubectl -n {{ $namespace }} create secret generic {{ $secret }} \
    --from-file=tls.key=node-tls.key --from-file=tls.crt=node-tls.crt --from-file=ca.crt=node-tls.crt
{{- if ne (.Values.nodeAgents.namespace | default $namespace) $namespace }}
  kubectl -n {{ .Values.nodeAgents.namespace }} create secret generic {{ $secret }} --from-file=ca.crt=node-tls.crt
{{- end }}

Then add this value, and run helm again. If you use a NetworkPolicy, first allow port 2116 from the node agents.

  --set nodeAgents.tlsSecret={{ $secret }}

To use plain HTTP on port 2115 instead, add --set nodeAgents.allowHttp=true
{{- end }}

{{- define "tidegate.shardNodesError" -}}
two replicas have no TLS port for node agents, so these would send their token and the logs over plain HTTP.
To allow that, run helm again with:

  --set nodeAgents.allowHttp=true{{ if .Values.nodeAgents.tlsSecret }} --set nodeAgents.tlsSecret={{ end }}

To encrypt the traffic, also turn on encryption in your network plugin or service mesh.
{{- end }}
