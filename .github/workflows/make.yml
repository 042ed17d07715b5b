# SPDX-License-Identifier: GPL-3.0-or-later
---
name: make

on:
  workflow_call:
    inputs:
      arguments:
        description: Targets and variables for make
        type: string
        required: true

permissions:
  contents: read

jobs:
  make:
    name: make ${{ inputs.arguments }}
    runs-on: ubuntu-latest
    timeout-minutes: 300
    container:
      image: debian:12
      # The SSH test hosts and the fresh machines require namespaces and mounts.
      options: --privileged --init --shm-size 8g
    steps:
      - name: Install what the actions require
        run: apt-get update && apt-get install --yes --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0  # released-plays reads the last release from the history
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install the controller's Python
        run: |
          version="$(cat .python-version)"
          micromamba create --yes --override-channels --channel conda-forge --prefix /opt/python "python=$version"
          ln -s "/opt/python/bin/python$version" /usr/local/bin/
      - name: Install the system packages
        env:
          PACKAGES: ${{ contains(fromJSON('["wine", "thunderbird", "nspawn", "integration TIER=full"]'), inputs.arguments) && '--full' || '' }}
        run: |
          git config --global --add safe.directory "$PWD"
          tests/tools/system-packages "$PACKAGES"
      - name: Run make
        env:
          ARGUMENTS: ${{ inputs.arguments }}
        run: echo "$ARGUMENTS" | xargs make --keep-going
      - name: Keep the release files, the site and the logs of failed stages
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v6
        with:
          name: ${{ inputs.arguments }}
          path: |
            .build/dist
            .build/docs/html
            .build/failed
            .build/plays/*/.build/failed
          include-hidden-files: true
          if-no-files-found: ignore
