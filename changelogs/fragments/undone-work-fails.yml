---
breaking_changes:
  - >-
    Work that was asked for and not done now fails the run at its end, where it was a warning. This applies to a key that a pattern skips because it is
    behind a link or one level deeper, a pattern's missing directory (only in ``archive``), a host that your own task has ended, a managed key file that
    every user can read or whose mode the policy forbids, and an overwritten key until it is recovered or given up with ``lost: replace``.
    It also applies to a ``hold`` that leaves out keys for the person's addresses, and to a ``merge`` that leaves out archived keys, bans or revocations.
    So it does to a token that ``reinitialize`` does not erase (remove the option after the erasure), a released disk key that a wrong clock keeps for
    over a day, and a check for a rollback that cannot read the controller's state directory.
    ``import_keys`` fails if a row has the state ``refused``.
    ``recover_data``, and ``data_recovery`` with ``seal`` and ``on_failure: fail``, do not seal a directory while data stays encrypted. Follow the printed
    remedy, or add the printed entry to ``keyops_audit_accepted``.
