# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
namespace: keyops
name: lifecycle
version: 2.0.0
readme: README.md
authors:
  - keyops.lifecycle maintainers
description: >-
  Manages private keys across a fleet: generation, certificates, rotation, audit, and archival of decryption keys with
  recovery by a quorum of agents.
license:
  - GPL-3.0-or-later
tags:
  - security
  - infrastructure
  - linux
  - pki
  - certificates
  - escrow
  - hsm
dependencies: {}
# Galaxy refuses an upload until this is the public URL (CONTRIBUTING.md). Building and installing work without it.
repository: ""
build_ignore:
  - ".*"
  - Makefile
  - changelogs/.plugin-cache.yaml
  - changelogs/fragments
  - agent
  - demo
  - molecule
  - pyproject.toml
  - tests
  - "*.tar.gz"
