# Cases for .ci/manifests. For each kind, the chart must render resources with these fields.
# A field with null must be absent, and so must a kind with [].
# `config` has the expected tables of each ConfigMap. With `error`, Helm must fail and print each text.
pod settings of both workloads:
  values:
    <<: &settings
      <<: &scheduling
        affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1 }] } }
        hostAliases: [{ ip: 127.0.0.2, hostnames: [db] }]
        dnsPolicy: Default
        dnsConfig: { searches: [example.com] }
        priorityClassName: high
        terminationGracePeriodSeconds: 0
      serviceAccount: { name: existing, automount: true }
      env: [{ name: HTTPS_PROXY, value: proxy }]
      envFrom: [{ secretRef: { name: proxy } }]
      extraArgs: [--log-format=json]
      extraVolumes: [{ name: trust }]
      extraVolumeMounts: [{ name: trust }]
      extraContainers: [{ name: sidecar }]
      extraInitContainers: [{ name: prepare }]
      podLabels: { tier: pod }
      podAnnotations: { note: text }
      podSecurityContext: { runAsUser: 1000680000, seccompProfile: { type: Localhost } }
      securityContext: { readOnlyRootFilesystem: false }
      startupProbe: { tcpSocket: { port: status } }
      livenessProbe: { timeoutSeconds: 9 }
    nodeAgents: { <<: *settings, enabled: true, tlsSecret: tls }
    image: { repository: example.com/tidegate, tag: "1", pullPolicy: Always }
    global: { imagePullSecrets: [first, { name: second }] }
    commonLabels: { team: db, tier: common }
    commonAnnotations: { owner: db }
    namespaceOverride: other
  expect:
    ServiceAccount: []
    StatefulSet: &workload
      - metadata: { namespace: other, labels: { tier: common }, annotations: { owner: db } }
        spec:
          template:
            metadata: { labels: { team: db, tier: pod }, annotations: { note: text } }
            spec:
              <<: *scheduling
              serviceAccountName: existing
              automountServiceAccountToken: true
              imagePullSecrets: [{ name: first }, { name: second }]
              securityContext: { runAsUser: 1000680000 }
              volumes: [{ name: secrets }, { name: trust }]
              initContainers: [{ name: prepare }]
              containers:
                - name: sidecar
                - image: example.com/tidegate:1
                  imagePullPolicy: Always
                  args: [run, --log-format=json]
                  env: [{ name: HTTPS_PROXY, value: proxy }]
                  envFrom: [{ secretRef: { name: proxy } }]
                  volumeMounts: [{ name: state }, { name: trust }]
                  securityContext: { readOnlyRootFilesystem: false, capabilities: { drop: [ALL] }, seccompProfile: { type: Localhost } }
                  startupProbe: { tcpSocket: { port: status }, httpGet: null }
                  livenessProbe: { timeoutSeconds: 9, httpGet: { path: /health/live } }
    DaemonSet: *workload

two replicas keep their variables and anti-affinity:
  values: { <<: *settings, replicas: 2, topologySpreadConstraints: [{ maxSkew: 1 }], readinessProbe: { periodSeconds: 3 } }
  expect:
    StatefulSet:
      - spec:
          template:
            spec:
              affinity: { nodeAffinity: {}, podAntiAffinity: {} }
              topologySpreadConstraints: [{ maxSkew: 1 }]
              containers: [{ env: [{ name: HTTPS_PROXY }, { name: POD }], readinessProbe: { periodSeconds: 3 } }]

each agent gets its pod and namespace:
  values: { nodeAgents: &nodes { enabled: true, nodeSelector: { pool: db }, tlsSecret: tls } }
  expect:
    StatefulSet: &pod
      - spec:
          template:
            spec:
              containers:
                - env:
                    - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
                    - { name: TIDEGATE_NAMESPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
    DaemonSet: *pod

two replicas do not share one POD:
  values: { replicas: 2, env: [{ name: POD, value: blue }] }
  expect:
    StatefulSet: *pod

defaults can be removed:
  values: { replicas: 2, affinity: { podAntiAffinity: {} }, podSecurityContext: { runAsUser: null, fsGroup: null } }
  expect:
    StatefulSet:
      - spec:
          template:
            spec:
              affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: null } }
              securityContext: { runAsNonRoot: true, runAsUser: null, fsGroup: null }

node agents do not get the IAM role:
  values:
    nameOverride: alerts
    serviceAccount: { annotations: { eks.amazonaws.com/role-arn: role } }
    nodeAgents: { <<: *nodes, updateStrategy: { type: OnDelete } }
  expect:
    ServiceAccount: [{ metadata: { name: tidegate-alerts, annotations: { eks.amazonaws.com/role-arn: role } } }]
    StatefulSet: [{ spec: { template: { spec: { serviceAccountName: tidegate-alerts } } } }]
    DaemonSet: [{ spec: { updateStrategy: { type: OnDelete }, template: { spec: { serviceAccountName: null } } } }]

an existing account is not created:
  values: { serviceAccount: { create: false, annotations: { note: text } } }
  expect: { ServiceAccount: [] }

labels change no selector or volume claim:
  values: { fullnameOverride: alerts, commonLabels: { app: shop, team: db }, podLabels: { app: shop } }
  expect:
    StatefulSet:
      - spec:
          selector: { matchLabels: { app: alerts, team: null } }
          template: { metadata: { labels: { app: alerts } } }
          volumeClaimTemplates: [{ metadata: { labels: null } }]
    Service: [{ metadata: { name: alerts, labels: { app: null, team: db } } }]

network settings:
  values:
    service: { type: LoadBalancer, port: 80, nodePort: 32115, annotations: { note: text } }
    serviceMonitor: { enabled: true, interval: 1m }
    extraManifests: [{ kind: NetworkPolicy, metadata: { name: "{{ .Release.Name }}" } }]
  expect:
    Service:
      - { metadata: { annotations: { note: text } }, spec: { type: LoadBalancer, ports: [{ port: 80, targetPort: 2115, nodePort: 32115 }] } }
      - { metadata: { annotations: null }, spec: { clusterIP: None, type: null, ports: [{ port: 2115 }] } }
    ServiceMonitor: [{ spec: { endpoints: [{ port: status, interval: 1m }] } }]
    NetworkPolicy: [{ metadata: { name: tidegate } }]

a single headless Service gets the annotations:
  values: { service: { headless: true, annotations: { note: text } } }
  expect:
    Service: [{ metadata: { annotations: { note: text }, labels: { app: tidegate } } }]

node agents use their own port with a certificate:
  values: { nodeAgents: *nodes }
  config: &tls
    - shared_state: null
      status: { tls_certificate: null }
      source:
        - { type: agents, listen: "0.0.0.0:2116", tls_certificate: /run/secrets/node-tls/tls.crt, tls_key: /run/secrets/node-tls/tls.key }
    - integration:
        - { urls: ["https://tidegate-0.tidegate-agents.default.svc:2116"], ca_file: /run/secrets/node-tls/ca.crt, allow_http: null }
  expect:
    Service: [{ spec: { clusterIP: None, ports: [{ port: 2115 }, { port: 2116 }] } }]
    StatefulSet:
      - spec:
          template:
            spec:
              containers: [{ ports: [{ containerPort: 2116 }], volumeMounts: &mounts [{ name: node-tls, mountPath: /run/secrets/node-tls }] }]
              volumes: [{ name: node-tls, secret: { secretName: tls, optional: true } }]
    DaemonSet:
      - spec:
          template:
            spec:
              containers: [{ volumeMounts: *mounts }]
              volumes: [{ name: node-tls, secret: { secretName: tls, items: [{ key: ca.crt }] } }]

allowHttp does not turn off TLS:
  values: { nodeAgents: { <<: *nodes, allowHttp: true } }
  config: *tls

node agents need a certificate:
  values: { nodeAgents: &plain { enabled: true, nodeSelector: { pool: db } } }
  error:
    - "subjectAltName=DNS:tidegate-0.tidegate-agents.default.svc\n"
    - "--from-file=ca.crt=node-tls.crt\n\n"
    - --set nodeAgents.tlsSecret=tidegate-node-tls
    - --set nodeAgents.allowHttp=true

the certificate commands have the names of the release:
  values: { fullnameOverride: alerts, namespaceOverride: db, service: { headless: true }, nodeAgents: { <<: *plain, namespace: nodes } }
  error:
    - "subjectAltName=DNS:alerts-0.alerts.db.svc\n"
    - kubectl -n db create secret generic alerts-node-tls
    - "kubectl -n nodes create secret generic alerts-node-tls --from-file=ca.crt=node-tls.crt\n"

allowHttp keeps node agents on the status port:
  values: { nodeAgents: { <<: *plain, allowHttp: true } }
  config:
    - source: [{ type: agents, listen: null }]
    - integration: [{ urls: ["http://tidegate-0.tidegate-agents.default.svc:2115"], allow_http: true, ca_file: null }]

two replicas allow plain HTTP between them:
  values: { replicas: 2, nodeAgents: { tlsSecret: unused } }
  config: [{ shared_state: { allow_http: true } }]

node agents of two replicas need allowHttp:
  values: { replicas: 2, nodeAgents: *plain }
  error: [two replicas have no TLS port, "--set nodeAgents.allowHttp=true\n"]

two replicas do not ignore a certificate:
  values: { replicaCount: 2, nodeAgents: { <<: *nodes, allowHttp: true } }
  error: ["--set nodeAgents.allowHttp=true --set nodeAgents.tlsSecret=\n"]

node agents send to both replicas:
  values: { replicas: 2, nodeAgents: { <<: *plain, allowHttp: true } }
  config:
    - source: [{ type: agents, listen: null }]
    - integration:
        - urls: ["http://tidegate-0.tidegate-agents.default.svc:2115", "http://tidegate-1.tidegate-agents.default.svc:2115"]
          allow_http: true

two replicas refuse an image without allow_http:
  values: { replicas: 2, image: { tag: 0.1.6 } }
  error: [image.tag is 0.1.6]

two replicas accept a tag that is not a version:
  values: { replicas: 2, image: { tag: main } }
  expect: { StatefulSet: [{ spec: { replicas: 2 } }] }
