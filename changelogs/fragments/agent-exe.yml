---
minor_changes:
  - keyops-agent - each release includes ``keyops-agent.exe`` for Windows, with its SHA-256 checksum. It needs no Python, and is not signed.
