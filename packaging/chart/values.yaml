image:
  repository: "" # required: where you have pushed the image, such as registry.example.org/tidemark
  tag: "" # by default the chart's version, with _ in place of +. It may end with @sha256:DIGEST
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

# 1 or 3. Each node is a broker and a controller. The number cannot change after the installation.
nodes: 3

# Each node's volume. Kubernetes refuses a later change of these values.
storage:
  size: 10Gi
  className: "" # by default the cluster's own default

# Broker settings, such as "num.partitions: 6". They override the chart's defaults.
config: {}
# A Secret with the settings that hold passwords. Each of its keys is the name of a setting.
configSecret: ""

tls:
  secret: "" # turns TLS on for all listeners: a Secret with tls.crt, tls.key and ca.crt
  requireClientCertificate: false

sasl:
  secret: "" # turns logins on for all listeners: a Secret whose keys are users, and whose values are their passwords
  nodeUser: node # the one of them as whom the nodes log in to each other

# Access from outside the cluster, through one Service for each node.
external:
  type: "" # LoadBalancer, NodePort, or ClusterIP behind a proxy of your own
  nodes: [] # for each node, where clients reach it: {host: kafka-0.example.org, port: 9094, annotations: {}}
  sourceRanges: [] # the networks that a LoadBalancer admits
  allowAnonymous: false # allows all this without logins or client certificates

# Tiered storage in an S3 bucket.
tiers:
  bucket: "" # turns it on
  prefix: "" # required, such as kafka/. No other cluster may use it: the two would delete each other's objects
  region: us-east-1
  endpoint: "" # of a store other than Amazon's
  secret: "" # a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY; without one, the pod needs a role

# A Secret whose key "token" protects /metrics and opens the web page.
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

# The last 60 s are for the stop itself. Before that, a node waits while another one is down or out of sync.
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
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

clusterDomain: cluster.local
fullnameOverride: "" # the name of the StatefulSet and of the clients' Service
