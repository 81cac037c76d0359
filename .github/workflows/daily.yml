# Checked with actionlint, but not yet run on GitHub.
name: Daily

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        script: [daily, explore]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    # The scripts need root on Debian 12, and their tests make network namespaces and mount small disks.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size 2g # the storage tests write up to 1 GB to /dev/shm
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the tests of upgrades build the last release from the history
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: .ci/${{ matrix.script }}

  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 -tags poll_opt ./...
