# Two agents that share their state in your PostgreSQL; see docs/high-availability.md. They use plain HTTP inside the
# cluster. Set the image, the nodes and the channel, then:
#   kubectl create secret generic tidegate --from-file=slack-token --from-file=postgres-url \
#     --from-file=agents-token --from-file=status-token --from-file=intake-token
#   kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: tidegate
data:
  tidegate.toml: |
    state_dir = "/var/lib/tidegate"

    [shared_state]
    postgres = { file = "/run/secrets/tidegate/postgres-url" }
    token = { file = "/run/secrets/tidegate/agents-token" }
    advertise = { env = "TIDEGATE_ADVERTISE" }

    [[source]]
    type = "alertmanager"

    [[source]]
    type = "kurrentdb"
    cluster = "orders"
    nodes = ["http://kurrentdb-0.kurrentdb:2113", "http://kurrentdb-1.kurrentdb:2113", "http://kurrentdb-2.kurrentdb:2113"]

    [[integration]]
    name = "ops-slack"
    sink = "slack"
    channel_id = "C0123456789"
    token = { file = "/run/secrets/tidegate/slack-token" }

    [status]
    listen = "0.0.0.0:2115"
    token = { file = "/run/secrets/tidegate/status-token" }

    [intake]
    token = { file = "/run/secrets/tidegate/intake-token" }
---
# For the page, the API, notifications and node agents. A standby forwards to the active agent.
apiVersion: v1
kind: Service
metadata:
  name: tidegate
spec:
  selector:
    app: tidegate
  ports:
    - name: status
      port: 2115
---
# Gives each agent a name, for its peer and for Prometheus: tidegate-0.tidegate-agents and tidegate-1.tidegate-agents.
apiVersion: v1
kind: Service
metadata:
  name: tidegate-agents
spec:
  clusterIP: None
  # The agents must also reach each other while the database fails.
  publishNotReadyAddresses: true
  selector:
    app: tidegate
  ports:
    - name: status
      port: 2115
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: tidegate
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: tidegate
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidegate
spec:
  serviceName: tidegate-agents
  replicas: 2
  # In an upgrade, the new standby must be running before the other agent stops.
  minReadySeconds: 10
  # The default waits until the pod is ready, so a pod with a wrong image would never be replaced.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: tidegate
  template:
    metadata:
      labels:
        app: tidegate
    spec:
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: tidegate
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
      containers:
        - name: tidegate
          image: tidegate:0.1.0
          args: ["run", "--config", "/etc/tidegate/tidegate.toml", "--watch-config"]
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: TIDEGATE_ADVERTISE
              value: http://$(POD).tidegate-agents:2115
          ports:
            - name: status
              containerPort: 2115
          livenessProbe:
            httpGet:
              path: /health/live
              port: status
            # A takeover first loads the state.
            failureThreshold: 6
          # /health/ready fails on the active agent while the database does, but that agent still sends new alerts.
          readinessProbe:
            httpGet:
              path: /health/live
              port: status
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: ["ALL"]
          volumeMounts:
            - name: configuration
              mountPath: /etc/tidegate
            - name: secrets
              mountPath: /run/secrets/tidegate
              readOnly: true
            - name: state
              mountPath: /var/lib/tidegate
      volumes:
        - name: configuration
          configMap:
            name: tidegate
        - name: secrets
          secret:
            secretName: tidegate
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 2Gi
