# For the three-node cluster with self-signed certificates in the manual of Kurrent's operator 1.5:
# the resource kurrentdb-cluster in the namespace kurrent. Install the chart in that namespace; see docs/kubernetes.md.
kurrentdb:
  cluster: kurrentdb-cluster
  # The advertised addresses with `clientTrafficStrategy: ServiceName`. The certificate covers only these full names.
  nodes:
    - https://kurrentdb-cluster-0.kurrentdb-cluster.kurrent.svc.cluster.local:2113
    - https://kurrentdb-cluster-1.kurrentdb-cluster.kurrent.svc.cluster.local:2113
    - https://kurrentdb-cluster-2.kurrentdb-cluster.kurrent.svc.cluster.local:2113
  # Create this user in the database. It needs no group.
  username: tidegate
  # This Secret also holds the CA's private key, which the chart does not mount.
  caSecret: ca-tls
  # Discovery finds the archiver and read-only replicas, such as
  # kurrentdb-cluster-replica-0.kurrentdb-cluster-replica.kurrent.svc.cluster.local.
  config: |
    discover = true
    expected_nodes = 3
    # To monitor the memory, enter spec.resources.limits.memory of the cluster with its unit: GiB for Gi. A wrong number pages.
    # physical_memory = "LIMIT"
nodeAgents:
  enabled: true
  # Create the certificate for node agents first. Without this value, Helm prints the commands.
  # tlsSecret: tidegate-node-tls
  # Add this label to the machines that run KurrentDB, or use the label of their node pool.
  nodeSelector: { pool: kurrentdb }
  # Matches kurrentdb-cluster-N, kurrentdb-cluster-archiver-0 and kurrentdb-cluster-replica-N.
  logs: kurrentdb-cluster-[0-9ar]*_kurrent_*.log
