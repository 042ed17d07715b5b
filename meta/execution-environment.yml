---
# What an execution environment with this collection needs; ansible-builder reads it (docs/reference/awx.md).
version: 3
dependencies:
  python: requirements-openbao.txt
  system: bindep.txt
