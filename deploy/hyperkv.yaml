# A configuration of HyperKV. Start with: hyperkv --config hyperkv.yaml
#
# As it is, only this machine can connect. "man hyperkv.yaml" and
# docs/configuration.md explain every setting. "hyperkv check FILE" finds mistakes.

# Listening. To let other machines in, set a password below, and then host to an
# address of this machine, or to "*" for all of them.
host: "127.0.0.1"
port: 6379
max_connections: 10000
# unixsocket: "/run/hyperkv/hyperkv.sock"
# unixsocketperm: 770

# Access
# auth_password_file: "/run/secrets/hyperkv-password"
# auth_password: ""              # long and random: clients can try many per second

# Shards and memory
worker_threads: 0                # number of shards; 0 = one per core
# cpu_affinity: "yes"            # on bare metal that is the server's alone: a CPU for each event loop
max_memory: 1GiB                 # 0 = no limit; 80% works too
eviction_policy: "noeviction"    # writes are refused when max_memory is used up; for a cache: "lfu"

# Persistence: a log of all writes, and snapshots. The directory must belong to
# the server's user. A relative one is below where the server is started.
data_dir: "./data"
aof_enabled: true
aof_fsync_policy: "everysec"     # always, everysec, no
snapshot_enabled: true
snapshot_interval: 3600          # seconds; 0 = never
snapshot_keep: 2

# Replication. Every server accepts replicas; this makes the server one itself.
# replicaof: "10.0.0.1 6379"
# masterauth: ""                 # the password of that server

# Logs go to standard error, where systemd and containers collect them. The
# directory of a log file must exist; SIGHUP reopens the file after a rotation.
log_level: "INFO"
# log_file: "/var/log/hyperkv/hyperkv.log"

# Metrics and health pages, over HTTP and without a password
enable_metrics: true
metrics_host: "127.0.0.1"        # 0.0.0.0 lets other machines read them
metrics_port: 8080
enable_profiling: false
