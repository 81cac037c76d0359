# One HyperKV server; compose.cluster.yaml has a cluster of three. In this folder:
#
#   echo "HYPERKV_AUTH_PASSWORD=$(openssl rand -hex 16)" >>.env
#   docker compose up --wait
#
# docs/docker.md describes the image and both files.
name: hyperkv

services:
  hyperkv:
    # No image is published: the first "up" builds one.
    image: hyperkv:0.7.0-dev
    build: ..
    pull_policy: never
    # Any setting of docs/configuration.md can be added as HYPERKV_NAME.
    environment:
      HYPERKV_AUTH_PASSWORD: ${HYPERKV_AUTH_PASSWORD:?set the client password in .env}
    ports:
      # Remove "127.0.0.1:" to accept clients from other machines.
      - 127.0.0.1:6379:6379
      # The admin port. The console asks for the password, but metrics and health checks do not.
      # - 127.0.0.1:8080:8080
    volumes:
      - data:/data
    healthcheck:
      test: [CMD, hyperkv, health]
      interval: 5s
      timeout: 5s
      # Time to load the data.
      start_period: 5m
    # max_memory is 70% of this limit.
    mem_limit: 2g
    restart: unless-stopped
    # Time for a final snapshot.
    stop_grace_period: 1m
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]

volumes:
  data:
