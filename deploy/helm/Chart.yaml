apiVersion: v2
name: hyperkv
description: A key-value store for Redis clients, as a cluster with Raft or as a single server
type: application
version: 0.1.0
appVersion: 0.5.0-dev
