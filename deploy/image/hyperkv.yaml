# The configuration of the image. Variables such as HYPERKV_MAX_MEMORY win over it, and a file
# that is mounted at /etc/hyperkv/hyperkv.yaml takes its place.

# IPv4, and IPv6 where the container has it.
host: "* -::*"
metrics_host: "0.0.0.0"
cluster_port: 7000

data_dir: /data
# Of the container's memory limit, or else of the machine's memory.
max_memory: 70%
