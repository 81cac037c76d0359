apiVersion: v2
name: hyperkv
description: A key-value store for Redis clients, as a cluster with Raft or as a single server
type: application
# The server's version. "+dev" stands for "-dev", which a dependency on version "*" would not match.
version: 0.7.0+dev
appVersion: 0.7.0-dev
