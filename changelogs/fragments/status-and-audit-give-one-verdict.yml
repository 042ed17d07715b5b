---
breaking_changes:
  - >-
    status, audit - both fail for a lost or overwritten key, an alarm, an unfinished incident, an expired, revoked or banned certificate in use, an
    expired CRL in a ``crl_file``, an agent who is lost or whose certificate expires within 15 days,
    an escrow deposit that has lacked a key for 120 days, and a recovery group whose quorum lacks its first proofs for 30 days, or current ones for 183.
    In these cases, KL033, KL035, KL058, KL059, KL061, KL062 and KL064 are now ``high``.
    Follow the printed remedy, such as the playbook ``agents`` for the proofs, or add the finding to ``keyops_audit_accepted``, which the status
    now reads too.
  - >-
    audit - without ``keyops_vault``, a declared decryption key is the finding KL010, because its archive cannot be checked. Set ``keyops_vault``, or
    ``archive: false`` in the key's item.
minor_changes:
  - archive_status - the new return value ``findings`` has the audit's findings that the vault alone shows, and the option ``accepted`` exempts them.
