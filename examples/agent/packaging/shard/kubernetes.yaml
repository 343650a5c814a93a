# Two agents that share their state in your PostgreSQL; see docs/high-availability.md. They use plain HTTP inside the
# cluster, and so set `allow_http`. Set the image, the nodes and the channel, then:
#   kubectl create secret generic tidegate --from-file=slack-token --from-file=postgres-url \
#     --from-file=agents-token --from-file=status-token --from-file=intake-token
#   kubectl apply -f kubernetes.yaml
# Generated from chart/examples/shard.yaml by `.ci/manifests --write`. For a secure KurrentDB, see docs/kubernetes.md.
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
apiVersion: v1
kind: ConfigMap
metadata:
  name: tidegate
data:
  tidegate.toml: |
    state_dir = "/var/lib/tidegate"

    [shared_state]
    shard = "default"
    postgres = { file = "/run/secrets/tidegate/postgres-url" }
    token = { file = "/run/secrets/tidegate/agents-token" }
    advertise = { env = "TIDEGATE_ADVERTISE" }
    # The two agents exchange tokens and requests over plain HTTP inside the cluster.
    allow_http = true

    [status]
    listen = "0.0.0.0:2115"
    token = { file = "/run/secrets/tidegate/status-token" }

    [intake]
    token = { file = "/run/secrets/tidegate/intake-token" }

    [[source]]
    type = "alertmanager"

    [[source]]
    type = "kurrentdb"
    cluster = "orders"
    nodes = ["http://kurrentdb-0.kurrentdb:2113","http://kurrentdb-1.kurrentdb:2113","http://kurrentdb-2.kurrentdb:2113"]
    runs_on = "kubernetes"

    [[integration]]
    name = "ops-slack"
    sink = "slack"
    channel_id = "C0123456789"
    token = { file = "/run/secrets/tidegate/slack-token" }
---
# Gives each agent a DNS name, for other agents and for Prometheus.
apiVersion: v1
kind: Service
metadata:
  name: tidegate-agents
  labels:
    app: tidegate
    app.kubernetes.io/name: tidegate
spec:
  clusterIP: None
  # An agent that cannot save is not ready, but still sends new alerts.
  publishNotReadyAddresses: true
  selector:
    app: tidegate
  ports:
    - name: status
      port: 2115
---
# For the page, the API and notifications. A standby forwards to the active agent.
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
      targetPort: 2115
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidegate
spec:
  serviceName: tidegate-agents
  # In an upgrade, the new standby must be running before the other agent stops.
  minReadySeconds: 10
  replicas: 2
  # The default waits until the pod is ready, so a pod with a wrong image would never be replaced.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: tidegate
  template:
    metadata:
      labels:
        app: tidegate
      annotations:
        # Covers only settings that need a restart. The agent reloads the others, and keeps running if they are invalid.
        checksum/restart: "1369f82462e4ac9e"
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: tidegate
      securityContext:
        fsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
      containers:
        - name: tidegate
          image: "tidegate:0.1.7"
          args: ["run", "--config", "/etc/tidegate/tidegate.toml", "--watch-config"]
          terminationMessagePolicy: FallbackToLogsOnError
          ports:
            - name: status
              containerPort: 2115
          # A start can convert the state of an earlier version, for up to ten minutes.
          startupProbe:
            failureThreshold: 60
            httpGet:
              path: /health/live
              port: status
            timeoutSeconds: 5
          livenessProbe:
            failureThreshold: 6
            httpGet:
              path: /health/live
              port: status
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
            seccompProfile:
              type: RuntimeDefault
          env:
            - name: POD
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: TIDEGATE_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: TIDEGATE_ADVERTISE
              value: http://$(POD).tidegate-agents:2115
          # /health/ready fails on the active agent while the database does, but that agent still sends new alerts.
          readinessProbe:
            httpGet:
              path: /health/live
              port: status
            timeoutSeconds: 5
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          volumeMounts:
            - { name: configuration, mountPath: /etc/tidegate }
            - { name: secrets, mountPath: /run/secrets/tidegate, readOnly: true }
            - { name: state, mountPath: /var/lib/tidegate }
      volumes:
        - name: configuration
          configMap:
            name: tidegate
        - name: secrets
          secret:
            secretName: "tidegate"
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: ["ReadWriteOnce"]
        resources:
          requests:
            storage: 2Gi
