# SPDX-License-Identifier: GPL-3.0-or-later
---
name: CI

on:
  pull_request:
  push:
    branches: [main]
    tags: ["*"]
  schedule:
    - cron: "23 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Together, these are `make test-all dist`.
        targets:
          - test
          - test-fresh FRESH_USERS=root
          - test-fresh FRESH_USERS=user
          - test-system
          - integration TIER=full
          - unit TIER=full
          - unit-host TIER=full
          - molecule SCENARIO=data_recovery
          - molecule SCENARIO=estate
          - molecule SCENARIO=fleet
          - molecule SCENARIO=local
          - molecule SCENARIO=people
          - molecule SCENARIO=private_ca
          - molecule SCENARIO=ten_years
          - released-plays
          - simulate
          - nspawn
          - thunderbird
          - wine
          - lint TIER=full
          - dist
          - galaxy-importer
          - docs
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.targets }}

  windows:
    uses: ./.github/workflows/windows.yml

  weekly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        targets: [newest, soak]
    uses: ./.github/workflows/make.yml
    with:
      arguments: ${{ matrix.targets }}
