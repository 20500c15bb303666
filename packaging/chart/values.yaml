image:
  repository: "" # required: where you have pushed the image, such as registry.example.org/tidemark
  tag: "" # by default the chart's version, with _ in place of +. It may end with @sha256:DIGEST
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

# 1 or 3. Each node is a broker and a controller. The number cannot change after the installation.
nodes: 3
# Additional pods that are only brokers, with ids from 3. Needs nodes: 3. Before you lower this number, move the
# replicas off the brokers with the highest ids: tidemark cluster decommission --broker ID
extraBrokers: 0

# Each node's volume. Kubernetes rejects later changes to these values.
storage:
  size: 10Gi
  className: "" # empty selects the default StorageClass

# Broker settings, such as "num.partitions: 6". They override the chart's defaults.
config: {}
# A Secret with the settings that hold passwords. Each of its keys is the name of a setting.
configSecret: ""

tls:
  secret: "" # enables TLS on all Kafka listeners: a Secret with tls.crt, tls.key and ca.crt
  requireClientCertificate: false
  adminPort: false # also serves the web UI and the metrics over TLS

sasl:
  secret: "" # enables SASL authentication on all listeners: a Secret that maps user names to passwords
  nodeUser: node # the user in that Secret with which the nodes authenticate to each other
  encryptedNetwork: false # allows SASL without tls.secret: a service mesh or a VPN encrypts every connection

# Access from outside the cluster, through one Service for each pod.
external:
  type: "" # LoadBalancer, NodePort, or ClusterIP behind a proxy of your own
  nodes: [] # for each pod, where clients reach it: {host: kafka-0.example.org, port: 9094, annotations: {}}
  sourceRanges: [] # the networks that a LoadBalancer admits
  allowAnonymous: false # allows external access without SASL or client certificates

# Tiered storage in an S3 bucket.
tiers:
  bucket: "" # enables tiered storage
  prefix: "" # required, such as kafka/. No other cluster may use it: the two would delete each other's objects
  region: us-east-1
  endpoint: "" # for object storage other than Amazon S3
  secret: "" # a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; without one, the pod needs an IAM role

# A Secret whose key "token" protects /metrics and gives access to the web UI. With an authorizer, the
# ServiceMonitor needs it.
adminTokenSecret: ""

serviceMonitor:
  enabled: false # needs the Prometheus operator
  interval: 30s
  labels: {}

log:
  level: info
  format: text # or json

resources:
  requests: {cpu: 250m, memory: 512Mi}

# "required" gives each node a machine of its own. With "preferred", nodes share one if they must.
antiAffinity: required
nodeAffinity: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

# The last 60 s are for the shutdown itself. Before that, a node waits while another one is down or out of sync.
terminationGracePeriodSeconds: 300

# On OpenShift, which chooses the ids, set the first three to null.
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

podAnnotations: {}
podLabels: {}
serviceAccountAnnotations: {}
extraArgs: [] # of tidemark serve, for a recovery that needs a flag for one startup
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

clusterDomain: cluster.local
fullnameOverride: "" # the name of the StatefulSet and of the clients' Service
