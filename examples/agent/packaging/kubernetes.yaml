# One agent that monitors a KurrentDB cluster. Set the image, the nodes and the channel, then:
#   kubectl create secret generic tidegate --from-file=slack-token
#   kubectl apply -f kubernetes.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: tidegate
data:
  tidegate.toml: |
    state_dir = "/var/lib/tidegate"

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
---
# Serves health checks and metrics to the cluster. For the status page, use `kubectl port-forward` or set a token.
apiVersion: v1
kind: Service
metadata:
  name: tidegate
spec:
  clusterIP: None
  # An agent that is not ready shows the cause at /health/ready.
  publishNotReadyAddresses: true
  selector:
    app: tidegate
  ports:
    - name: status
      port: 2115
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: tidegate
spec:
  serviceName: tidegate
  # The state folder belongs to one agent.
  replicas: 1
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
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        fsGroup: 10001
      containers:
        - name: tidegate
          image: tidegate:0.1.0
          args: ["run", "--config", "/etc/tidegate/tidegate.toml", "--watch-config"]
          ports:
            - name: status
              containerPort: 2115
          # A start can convert the state of an earlier version, for up to ten minutes.
          startupProbe:
            httpGet:
              path: /health/live
              port: status
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /health/live
              port: status
          readinessProbe:
            httpGet:
              path: /health/ready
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
