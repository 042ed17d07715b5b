---
breaking_changes:
  - >-
    A SQLite vault is not created on a network file system, where SQLite can corrupt it. An existing one is still used, but the run fails at its end. Move
    the file to a local disk, or migrate to a vault server. If only one controller uses a reliable share, add ``vault-on-network-file-system`` with the
    vault's path as its ``place`` to ``keyops_audit_accepted``.
