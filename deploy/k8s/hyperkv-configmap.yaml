# docs/configuration.md explains every setting. After a change: kubectl rollout restart statefulset/hyperkv
apiVersion: v1
kind: ConfigMap
metadata:
  name: hyperkv-config
  labels:
    app: hyperkv
    app.kubernetes.io/name: hyperkv
    app.kubernetes.io/instance: hyperkv
data:
  hyperkv.yaml: |
    # The StatefulSet and the services rely on these.
    host: "* -::*"
    port: 6379
    enable_metrics: true
    metrics_host: "0.0.0.0"
    metrics_port: 8080
    metrics_tls: false
    data_dir: /data
    auth_password_file: /etc/hyperkv-secret/auth-password
    enable_clustering: true
    cluster_name: hyperkv
    cluster_join: hyperkv-headless
    cluster_port: 7000
    cluster_password_file: /etc/hyperkv-secret/cluster-password

    # A share of the container's memory limit. The rest is for replication and snapshot buffers.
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
