# A HyperKV cluster of three nodes on one machine. In this folder:
#
#   echo "HYPERKV_AUTH_PASSWORD=$(openssl rand -hex 16)" >>.env
#   echo "HYPERKV_CLUSTER_PASSWORD=$(openssl rand -hex 16)" >>.env
#   docker compose -f compose.cluster.yaml up --wait
#
# docs/docker.md describes the image and this file.
name: hyperkv-cluster

# Any setting of docs/configuration.md can be added as HYPERKV_NAME.
x-settings: &settings
  HYPERKV_AUTH_PASSWORD: ${HYPERKV_AUTH_PASSWORD:?set the client password in .env}
  HYPERKV_CLUSTER_PASSWORD: ${HYPERKV_CLUSTER_PASSWORD:?set the password between nodes in .env}
  HYPERKV_ENABLE_CLUSTERING: "yes"
  HYPERKV_CLUSTER_JOIN: node1,node2,node3
  # Every node serves the whole keyspace, so clients need not reach the containers' own addresses.
  HYPERKV_CLUSTER_PROXY: all
  # Longer than the default, because the nodes share a disk and CPUs. Cannot be changed after the cluster is bootstrapped.
  HYPERKV_CLUSTER_ELECTION_TIMEOUT: 1s
  # A share of mem_limit. The rest is for replication and snapshot buffers.
  HYPERKV_MAX_MEMORY: 60%

x-node: &node
  # No image is published: the first "up" builds one, for node1.
  image: hyperkv:0.7.0-dev
  pull_policy: never
  healthcheck:
    # Fails while any slot has no leader.
    test: [CMD, hyperkv, cluster, status]
    interval: 5s
    timeout: 10s
    # Time to load the data.
    start_period: 5m
  mem_limit: 2g
  restart: unless-stopped
  # Time to transfer leadership and finish running commands.
  stop_grace_period: 1m
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

# Remove "127.0.0.1:" to accept clients from other machines.
services:
  node1:
    <<: *node
    build: ..
    environment: {<<: *settings, HYPERKV_NODE_ID: node1}
    volumes: ["node1:/data"]
    ports:
      - 127.0.0.1:7001:6379
      # The admin port. The console asks for the password, but metrics and health checks do not.
      # - 127.0.0.1:8080:8080
  node2:
    <<: *node
    environment: {<<: *settings, HYPERKV_NODE_ID: node2}
    volumes: ["node2:/data"]
    ports:
      - 127.0.0.1:7002:6379
  node3:
    <<: *node
    environment: {<<: *settings, HYPERKV_NODE_ID: node3}
    volumes: ["node3:/data"]
    ports:
      - 127.0.0.1:7003:6379

volumes:
  node1:
  node2:
  node3:
