# One agent that monitors a KurrentDB cluster. Set the image, the nodes and the channel, then:
#   kubectl create secret generic tidegate --from-file=slack-token
#   kubectl apply -f kubernetes.yaml
service:
  headless: true
status:
  token: false
kurrentdb:
  nodes: ["http://kurrentdb-0.kurrentdb:2113", "http://kurrentdb-1.kurrentdb:2113", "http://kurrentdb-2.kurrentdb:2113"]
  username: ""
config: |
  [[integration]]
  name = "ops-slack"
  sink = "slack"
  channel_id = "C0123456789"
  token = { file = "/run/secrets/tidegate/slack-token" }
