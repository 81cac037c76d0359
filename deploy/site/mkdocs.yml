# The manual as a site. "make site" builds it, by build.py, from a copy of docs.
site_name: HyperKV
strict: true
use_directory_urls: false

theme:
  name: material
  custom_dir: theme
  font: false
  palette:
    primary: blue grey
    accent: indigo
  features:
    - navigation.tabs
    - navigation.top

plugins:
  - search

markdown_extensions:
  - tables
  - pymdownx.superfences
  - pymdownx.highlight:
      guess_lang: false
  - toc:
      permalink: true
      toc_depth: 3
      # The anchors that a git host gives to headings.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

# The pages before Reference are the guides, whose length cmd/hyperkv/docs_test.go bounds.
nav:
  - Start:
      - Overview: index.md
      - Start in ten minutes: start.md
      - JSON and search tutorial: tutorial.md
  - Concepts:
      - Set-ups: setups.md
      - Durability: durability.md
      - Memory: memory.md
  - Coding:
      - Clients: clients.md
      - JSON: json.md
      - Filters and sketches: sketches.md
      - Search: search.md
      - Streams: streams.md
      - Deleting by pattern: bulk-delete.md
      - Python: python.md
      - Go: embedding.md
      - CRDTs in Go: crdt.md
      - A custom storage backend: custom-backend.md
  - Operating:
      - Installing:
          - Packages: install.md
          - Docker: docker.md
          - Kubernetes: kubernetes.md
          - Migration: migration.md
          - Upgrading: upgrading.md
      - One server:
          - Going to production: production.md
          - TLS: tls.md
          - Backup and restore: backup.md
          - A cache: eviction.md
          - More data than memory: storage.md
          - Tenants: tenants.md
      - Several servers:
          - Replicas: replication.md
          - A cluster: cluster.md
          - Cluster runbook: cluster-runbook.md
          - Clients of Sentinel: sentinel.md
          - Active-active sites: sites.md
      - Tools:
          - Console and top: console.md
          - Command-line client: cli.md
          - Doctor: doctor.md
          - Troubleshooting: troubleshooting.md
  - Reference:
      - Commands: commands.md
      - Settings: configuration.md
      - Compatibility: compatibility.md
      - Metrics: metrics.md
      - Performance: performance.md
      - Platforms: platforms.md
      - Coding:
          - JSON: reference/json.md
          - Search: reference/search.md
          - Importing CSV and JSON: reference/import-files.md
          - BULKDEL: reference/bulk-delete.md
          - Python: reference/python.md
          - Storage protocol: storage-protocol.md
      - Installing:
          - Building: reference/building.md
          - Image and chart: reference/containers.md
          - Import and export: reference/migration.md
      - One server:
          - AOF and snapshots: reference/durability.md
          - Data directory: reference/data-directory.md
          - Damaged files: reference/repair.md
          - Backups: reference/backup.md
          - Memory accounts: reference/memory.md
          - Eviction: reference/eviction.md
          - Storage backends: reference/storage.md
          - Tenants: reference/tenants.md
          - Cores and I/O: reference/cores.md
      - Several servers:
          - Replicas: reference/replication.md
          - Cluster behaviour: reference/cluster.md
          - Cluster operations: reference/cluster-operations.md
          - Following a cluster: reference/cluster-stream.md
          - Sentinel protocol: reference/sentinel.md
          - Sites: reference/sites.md
          - A site that joins: reference/site-rejoin.md
      - Tools:
          - Console: reference/console.md
          - Command-line client: reference/cli.md
          - Doctor: reference/doctor.md
          - Benchmarking: reference/bench.md
  - Internals:
      - Architecture: ARCHITECTURE.md
      - Go packages: packages.md
      - Testing: testing.md
      - Stress test: stress.md
