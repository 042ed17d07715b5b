---
breaking_changes:
  - >-
    With a vault server, a task fails with ``VaultForbidden`` if the server refuses a read that the task needs, so a
    report that succeeds has seen everything that it depends on. Run the playbook ``vault`` once after the upgrade; it
    updates the policies, and existing logins stay valid. A policy of your own must grant what the role's policy for that
    duty grants. Only the rights to scan are optional. Every run that can write to the vault, such as ``audit``, needs
    ``read`` on ``MOUNT/config``. A successful ``status`` does not show that a policy is complete, because it uses only
    some rights. ``check_vault`` with ``keyops_duty`` now fails if the credential lacks a right of that duty in the engine.
    For that test, it needs ``update`` on ``sys/capabilities-self``, which the role's policies now grant. ``audit`` requires the
    auditor's login; with another one, it fails instead of reporting KL027.
bugfixes:
  - >-
    With an outdated policy on a vault server, a refused read counted as "there is none". ``status``, ``audit`` and
    ``agents`` could then succeed although they had not seen legal holds, destroyed keys, write-offs, deposits or
    post-quantum shares. After the playbook ``vault``, run ``status`` and ``audit`` again.
