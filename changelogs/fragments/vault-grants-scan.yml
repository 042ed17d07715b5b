---
minor_changes:
  - >-
    vault role - on OpenBao 2.7 and later, each duty gets the capability ``scan`` for the prefixes that it may list, and the auditor also for ``places/``.
    Run the playbook ``vault`` again to make ``status``, ``audit`` and ``agents`` faster. This is optional, because existing policies keep working. The
    policies on OpenBao 2.6 and HashiCorp Vault do not change.
