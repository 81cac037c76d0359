name: Prepare
description: Gives a container with Debian 12 and Go what .ci/install expects to find.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    # The checkout belongs to the runner's user, and the scripts run as root.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
