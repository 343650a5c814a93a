# See docs/kubernetes.md. Values named `config` are TOML, and are copied into the agent's file unchanged.
image:
  repository: tidegate
  # Default: the appVersion of the chart.
  tag: ""
imagePullSecrets: []

# 1, or 2 with the state in PostgreSQL. Two replicas need the keys postgres-url and agents-token.
replicas: 1
# Releases that share a PostgreSQL database need different shard names.
shard: default

# The Secret with the keys named in this file. Each key is mounted at /run/secrets/tidegate/KEY.
existingSecret: tidegate
# Names of further Secrets, mounted at /run/secrets/extra/NAME/KEY.
extraSecrets: []

kurrentdb:
  cluster: orders
  # Every node, by the address that it advertises to clients.
  nodes:
    - https://kurrentdb-0.kurrentdb:2113
    - https://kurrentdb-1.kurrentdb:2113
    - https://kurrentdb-2.kurrentdb:2113
  # Needs the key kurrentdb-password. Use "" for an insecure cluster.
  username: tidegate
  # The Secret with a private authority. Only caKey is mounted.
  caSecret: ""
  caKey: ca.crt
  # Further keys of the source, such as physical_memory.
  config: ""

# Integrations and other tables, such as rules and the heartbeat.
config: |
  [[integration]]
  name = "ops-slack"
  sink = "slack"
  webhook_url = { file = "/run/secrets/tidegate/slack-webhook" }

topLevel:
  # Top-level keys, such as bulk_size. A change restarts the pods.
  config: ""

status:
  # Needs the key status-token. Without a token, the page works only through `kubectl port-forward`.
  token: true
  # Further keys of [status], such as users.
  config: ""

intake:
  # Accepts notifications and the alerts of Prometheus. Needs the key intake-token.
  enabled: false

service:
  # Creates one headless Service instead of two Services, as in kubernetes.yaml. It cannot be changed later.
  headless: false

ingress:
  enabled: false
  host: ""
  className: ""
  # Default: the certificate of the Ingress controller.
  tlsSecret: ""
  annotations: {}

serviceMonitor:
  enabled: false
  # Must match the serviceMonitorSelector of your Prometheus.
  labels: {}

storage:
  size: 2Gi
  className: ""

resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 256Mi }
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []

nodeAgents:
  # Needs the key node-token.
  enabled: false
  # A namespace that allows hostPath volumes and root. Default: that of the release.
  namespace: ""
  # Required: labels of the machines that run KurrentDB.
  nodeSelector: {}
  tolerations: []
  # A pattern for POD_NAMESPACE_CONTAINER-ID.log in /var/log/containers. The word NAMESPACE stands for that of the release.
  # Use "" for no logs.
  logs: kurrentdb-[0-9]*_NAMESPACE_*.log
  # One folder on each filesystem of the machine to monitor.
  volumes: [/var/log]
  # Names of machines that must report, and of machines that you have removed.
  expected: []
  removed: []
  resources:
    requests: { cpu: 20m, memory: 32Mi }
    limits: { memory: 256Mi }
