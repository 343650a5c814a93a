# Two agents that share their state in your PostgreSQL; see docs/high-availability.md. They use plain HTTP inside the
# cluster, and so set `allow_http`. Set the image, the nodes and the channel, then:
#   kubectl create secret generic tidegate --from-file=slack-token --from-file=postgres-url \
#     --from-file=agents-token --from-file=status-token --from-file=intake-token
#   kubectl apply -f kubernetes.yaml
replicas: 2
intake:
  enabled: true
kurrentdb:
  nodes: ["http://kurrentdb-0.kurrentdb:2113", "http://kurrentdb-1.kurrentdb:2113", "http://kurrentdb-2.kurrentdb:2113"]
  username: ""
config: |
  [[integration]]
  name = "ops-slack"
  sink = "slack"
  channel_id = "C0123456789"
  token = { file = "/run/secrets/tidegate/slack-token" }
