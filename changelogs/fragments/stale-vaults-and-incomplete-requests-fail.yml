---
breaking_changes:
  - >-
    apply, archive, merge, migrate - a run on a vault that is known to be rolled back does its work and then fails, so that a scheduled job reports
    the missing bans and holds. So does a run that cannot write its notes to the vault. Accept the rollback with the playbook ``merge``, or repair the
    vault. A recovery only warns of a rollback.
  - >-
    request, recover, recover_data, merge, vault - a run that leaves out a part of its work does the rest and then fails. That applies to letters, a
    frozen key, a person's keys with another owner, a recovered key's certificate, a copy's archives and destructions, and the vault's instructions
    for a recovery without this software. Follow the printed remedy, or add the printed entry to ``keyops_audit_accepted``.
  - >-
    apply, archive, agents - a run fails at its end if a key is less protected than declared. That applies to an absent device in ``keyops_disks``, a
    damaged copy of a LUKS header, a released or stolen disk key that the run cannot remove, shares for an agent whose handover was declined, and
    shares without the post-quantum layer of their agents. Install ``cryptography`` 48 or later on the controller if agents have post-quantum keys,
    and accept ``disk-is-absent`` for removable disks.
