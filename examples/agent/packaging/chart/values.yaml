# See docs/kubernetes.md. Values named `config` are TOML, and are copied into the agent's file unchanged.

# With false, the chart creates nothing.
enabled: true
# Resources are named RELEASE-tidegate. These replace "tidegate", or the whole name. A renamed agent gets an empty volume.
nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""
# For all resources and pods, except volume claims. The label `app` is reserved for selectors.
commonLabels: {}
# For all resources, except pods and volume claims.
commonAnnotations: {}

image:
  # A prefix for the repository. global.imageRegistry does not apply.
  registry: ""
  repository: tidegate
  # Default: the appVersion of the chart.
  tag: ""
  digest: ""
  pullPolicy: ""
# Default: global.imagePullSecrets.
imagePullSecrets: []

# 1, or 2 with the state in PostgreSQL. Two replicas need the keys postgres-url and agents-token. Alias: replicaCount.
# They exchange tokens and requests over plain HTTP, so the chart sets allow_http in [shared_state].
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
  # The Secret with the CA certificate. Only caKey is mounted.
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
  # Accepts notifications and Prometheus alerts. Needs the key intake-token.
  enabled: false

serviceAccount:
  # Default: true if there are annotations.
  # create: true
  # Default: the resource name for a created account, and otherwise the namespace's default account.
  name: ""
  annotations: {}
  # tidegate does not call the Kubernetes API. EKS mounts its own token for IAM roles.
  automount: false

service:
  type: ClusterIP
  port: 2115
  # nodePort: 32115
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  labels: {}
  annotations: {}
  # Creates one headless Service instead of two Services, as in kubernetes.yaml. It cannot be changed later.
  headless: false

ingress:
  enabled: false
  host: ""
  className: ""
  # Default: the certificate of the Ingress controller.
  tlsSecret: ""
  labels: {}
  annotations: {}

serviceMonitor:
  enabled: false
  # Default: the namespace of the agents.
  namespace: ""
  # Must match the serviceMonitorSelector of your Prometheus.
  labels: {}
  interval: ""
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []

storage:
  size: 2Gi
  className: ""

# Further resources, such as a NetworkPolicy or an HTTPRoute. They are rendered as templates.
extraManifests: []

topologySpreadConstraints: []
# Probes and security contexts are merged into the defaults.
readinessProbe: {}
# Aliases, appended to env, extraVolumes and extraVolumeMounts. They do not apply to node agents.
extraEnv: []
volumes: []
volumeMounts: []

# Pod settings. Each is also available under nodeAgents, which inherits only priorityClassName.
resources:
  requests: { cpu: 50m, memory: 64Mi }
  limits: { memory: 256Mi }
# For example: [{ name: HTTPS_PROXY, value: "http://proxy:3128" }]
env: []
envFrom: []
# Further arguments of `tidegate run`, such as --log-format=json.
extraArgs: []
extraVolumes: []
# Avoid subPath: Kubernetes does not update such a mount when its Secret changes.
extraVolumeMounts: []
# A sidecar needs status-token for the page and the APIs. If status.token is false, it must run as root or as the agent's user.
extraContainers: []
extraInitContainers: []
podLabels: {}
podAnnotations: {}
# If the platform assigns the IDs, as OpenShift does, set runAsUser and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  fsGroup: 10001
# Default: a read-only root filesystem, no capabilities, no privilege escalation, and the runtime's seccomp profile.
securityContext: {}
startupProbe: {}
livenessProbe: {}
terminationGracePeriodSeconds: 30
priorityClassName: ""
nodeSelector: {}
tolerations: []
# Two replicas require different machines, unless you set podAntiAffinity.
affinity: {}
hostAliases: []
dnsPolicy: ""
dnsConfig: {}

nodeAgents:
  # Needs the key node-token.
  enabled: false
  # The Secret with tls.crt, tls.key and ca.crt for port 2116, which serves only node agents. They mount only ca.crt.
  # Without it, Helm prints the commands that create it. It does not work with two replicas.
  tlsSecret: ""
  # Allows plain HTTP on port 2115 if tlsSecret is empty. This exposes the token and the logs to the pod network.
  allowHttp: false
  # A namespace that allows hostPath volumes and root. Default: that of the release.
  namespace: ""
  # Labels of the machines that run KurrentDB. Required, unless affinity.nodeAffinity selects them.
  nodeSelector: {}
  tolerations: []
  # A pattern for POD_NAMESPACE_CONTAINER-ID.log in /var/log/containers. The word NAMESPACE stands for that of the release.
  # Use "" for no logs. For Kurrent's operator, see examples/operator.yaml.
  logs: kurrentdb-[0-9]*_NAMESPACE_*.log
  # One directory on each filesystem of the machine to monitor.
  volumes: [/var/log]
  # Machines that must report. List only machines with fixed names.
  expected: []
  # Machines that you have removed without a replacement, as MACHINE, or as CLUSTER/MACHINE for a former cluster name.
  removed: []
  # The same keys as the top-level serviceAccount.
  serviceAccount: {}
  updateStrategy: {}
  podSecurityContext:
    runAsUser: 0
  resources:
    requests: { cpu: 20m, memory: 32Mi }
    limits: { memory: 256Mi }
