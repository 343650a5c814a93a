# Turns on every feature of the chart, except nodeAgents.tlsSecret, which needs one replica.
replicas: 2
imagePullSecrets: [{ name: registry }]
extraSecrets: [pager]
kurrentdb:
  caSecret: kurrentdb-ca
  config: physical_memory = "16GiB"
config: |
  [[integration]]
  name = "pager"
  sink = "pagerduty"
  routing_key = { file = "/run/secrets/extra/pager/routing-key" }

  [heartbeat]
  url = { file = "/run/secrets/tidegate/heartbeat-url" }
topLevel:
  config: bulk_size = "512MiB"
status:
  config: read_token = { file = "/run/secrets/tidegate/read-token" }
intake:
  enabled: true
ingress:
  enabled: true
  host: tidegate.example.com
  className: internal
  tlsSecret: tidegate-tls
serviceMonitor:
  enabled: true
  labels: { release: prometheus }
storage:
  className: ssd
podAnnotations: { team: databases }
nodeSelector: { pool: monitoring }
commonLabels: { team: databases }
serviceAccount:
  create: true
  annotations: { eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/tidegate" }
service: { type: NodePort, port: 80 }
env: [{ name: TIDEGATE_LOG, value: info }]
envFrom: [{ secretRef: { name: proxy } }]
extraArgs: [--log-format=json]
extraVolumes: [{ name: trust, configMap: { name: trust-bundle } }]
extraVolumeMounts: [{ name: trust, mountPath: /run/trust }]
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: { matchLabels: { app: tidegate } }
nodeAgents:
  enabled: true
  allowHttp: true
  namespace: node-agents
  nodeSelector: { pool: kurrentdb }
  tolerations: [{ operator: Exists }]
  volumes: [/var/log, /mnt/index]
  expected: [db1, db2, db3]
  removed: [db0]
  serviceAccount: { create: true }
