# docs/kubernetes.md says how these are used.

# The name with which all objects begin. Empty is hyperkv-RELEASE. A parent chart that has this one twice gives each a name.
fullnameOverride: ""

image:
  # Where you have pushed the image of the Dockerfile.
  repository: hyperkv
  # Empty is the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# false is a single server, which needs replicas: 1.
cluster: true
# At least replication_factor, which is 3 unless config says otherwise. Drain nodes before you lower it.
replicas: 3

auth:
  # The password of clients. Empty makes one up at the installation, and keeps it at upgrades.
  password: ""
  # The password of nodes. Empty makes one up and keeps it too; "helm template" derives it from password, if that is set.
  clusterPassword: ""
  # A Secret of your own, with the keys auth-password and, for a cluster, cluster-password.
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt. With it, clients and nodes speak nothing but TLS.
  existingSecret: ""

# Settings of the server: see docs/configuration.md. Addresses, ports, paths and passwords are the chart's.
# Redis' names work too, and win over the names below: maxmemory, maxmemory-policy, appendfsync.
config:
  # Of resources.limits.memory. The rest is for the buffers of replication and snapshots.
  max_memory: 60%
  eviction_policy: noeviction
  storage_backend: memory
  aof_fsync_policy: everysec
  # Clients of the service see the whole keyspace on any pod. "no" if all are clients of Redis Cluster.
  cluster_proxy: all
  # Longer than the server's default, for volumes on a network and throttled processors. Fixed at the founding.
  cluster_election_timeout: 1s
  # How long a pod that is deleted serves on, while the service and clients turn to the others.
  shutdown_delay: 5s
  shutdown_timeout: 30s
  log_format: json

# More than shutdown_delay and shutdown_timeout together.
terminationGracePeriodSeconds: 60

resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    # The server has an event loop for each.
    cpu: "2"
    memory: 2Gi

persistence:
  size: 10Gi
  # Empty is the default class.
  storageClass: ""

service:
  # Only a ClusterIP has port 8080, whose metrics need no password.
  type: ClusterIP
  annotations: {}

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# DoNotSchedule leaves a pod pending rather than put it beside another.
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
