# docs/kubernetes.md explains how to use these values.

# Objects are named NAME-RELEASE, or RELEASE if that starts with NAME. Set both overrides at installation only:
# a renamed release starts with new, empty volumes.
# Replaces NAME, which is "hyperkv", in object names and in the label app.kubernetes.io/name.
nameOverride: ""
# Replaces the whole of NAME-RELEASE. A parent chart that includes this chart twice gives each copy its own.
fullnameOverride: ""

image:
  # The repository to which you pushed the image built from the Dockerfile.
  repository: hyperkv
  # Empty means the chart's appVersion.
  tag: ""
  # "sha256:…" pins the image. The tag is then ignored.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# false runs a standalone server, and needs replicas: 1.
cluster: true
# The number of pods: at least config.replication_factor, which defaults to 3. Drain nodes before you lower it.
replicas: 3

auth:
  # The client password. If empty, one is generated at installation and kept across upgrades.
  password: ""
  # The password between nodes, generated and kept likewise. "helm template" derives it from password, if that is set.
  clusterPassword: ""
  # Your own Secret, with the keys auth-password and, for a cluster, cluster-password.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. Makes TLS mandatory for clients and between nodes.
  existingSecret: ""

# true lets one command, transaction or script use keys of several hash slots. Programs that were written for a single Redis
# often need that, such as Sidekiq, Symfony's cache and rspamd. One pod then runs all writes.
# Set it at installation: it is cluster_allow_cross_slot, which is fixed at bootstrap.
crossSlot: false

# Serves clients of Redis Sentinel on port 26379: see docs/sentinel.md. One pod then runs all writes.
# Set it at installation, because it implies config.cluster_allow_cross_slot, which is fixed at bootstrap.
sentinel:
  enabled: false
  # The name of the master that your clients ask for.
  masterName: mymaster
  # true has port 26379 ask for the client password too; false for none.
  usePassword: true

# Server settings: see docs/configuration.md. The chart sets addresses, ports, paths and passwords itself.
# Redis' names work too, and override the names below: maxmemory, maxmemory-policy, appendfsync.
config:
  # A share of resources.limits.memory. The rest is for replication and snapshot buffers.
  max_memory: 60%
  eviction_policy: noeviction
  storage_backend: memory
  aof_fsync_policy: everysec
  # Every pod serves the whole keyspace, by forwarding. Use "no" if all clients are Redis Cluster clients.
  cluster_proxy: all
  # Longer than the server's default, to allow for network volumes and CPU throttling.
  # Cannot be changed after the cluster is bootstrapped.
  cluster_election_timeout: 1s
  # How long a terminating pod keeps serving while the Service and clients move to other pods.
  shutdown_delay: 5s
  shutdown_timeout: 30s
  log_format: json

# Must exceed shutdown_delay plus shutdown_timeout.
terminationGracePeriodSeconds: 60

resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    # The server runs one event loop per CPU.
    cpu: "2"
    memory: 2Gi

persistence:
  size: 10Gi
  # Empty means the default StorageClass.
  storageClass: ""

# Point-in-time recovery. A further pod follows the first one, and copies its AOF to S3 each minute.
# It has the resources and the volume size of the other pods, and must hold all data.
backup:
  # s3://BUCKET/PREFIX. Empty means no such pod.
  to: ""
  # A Secret whose keys become environment variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and AWS_REGION or AWS_ENDPOINT_URL.
  existingSecret: ""
  # How far back you can restore. Empty deletes no backup.
  keep: 7d
  # More flags of "hyperkv backup", such as --s3-instance-role.
  extraArgs: []

# An init container that makes podSecurityContext's user the owner of the data volume, for storage that ignores fsGroup,
# such as hostPath. It runs as root, so the pods meet the Pod Security Standard "baseline" instead of "restricted".
volumePermissions:
  enabled: false
  # Any image with chown. HyperKV's image has none.
  image: busybox:1.37
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {cpu: 500m, memory: 128Mi}

service:
  # Only a ClusterIP Service exposes the admin port (8080), because metrics need no password.
  type: ClusterIP
  annotations: {}

serviceAccount:
  create: false
  # Empty means the release's object name with create, and otherwise the namespace's default ServiceAccount.
  name: ""
  annotations: {}
  # HyperKV never calls the Kubernetes API. An injected sidecar may need the token.
  automountToken: false

# Has the Prometheus Operator scrape every pod. Its CRDs must be installed.
serviceMonitor:
  enabled: false
  # The labels by which your Prometheus selects ServiceMonitors, such as "release: kube-prometheus-stack".
  labels: {}
  # Empty means Prometheus' own defaults.
  interval: ""
  scrapeTimeout: ""
  relabelings: []
  metricRelabelings: []

# Limits incoming connections. The release's pods can always reach each other, and outgoing connections are not limited.
networkPolicy:
  enabled: false
  # NetworkPolicy peers that may reach the client ports (6379, 26379). The default is all pods of the namespace; [] is none.
  clientsFrom:
    - podSelector: {}
  # The same for the admin port (8080). Add your Prometheus here.
  adminFrom:
    - podSelector: {}
  # More ingress rules, such as one for other sites.
  extraIngress: []

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Topology spread. DoNotSchedule leaves a pod pending rather than spread the pods unevenly.
spread:
  zones: ScheduleAnyway
  hosts: ScheduleAnyway

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# These run after volumePermissions. The data volume is named "data".
extraInitContainers: []
