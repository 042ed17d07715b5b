---
namespace: keyops
name: lifecycle
version: 1.0.0
readme: README.md
authors:
  - keyops.lifecycle maintainers
description: >-
  Runs the whole life of private keys across a fleet: generates them where they are used, holds each to one usage,
  archives the nonsigning ones in a vault that can read none of them, and recovers them by a quorum of agents.
license:
  - GPL-3.0-or-later
tags:
  - security
  - infrastructure
dependencies: {}
repository: https://example.com/keyops/lifecycle
build_ignore:
  - ".*"
  - Makefile
  - agent
  - demo
  - molecule
  - pyproject.toml
  - tests
  - "*.tar.gz"
