---
minor_changes:
  - >-
    private_key, key_rotation_info, role deliver - ``recovery_groups`` (``keyops_recovery_groups``) names the agents who must be able to recover a key
    before it is removed. Without it, the vault's record of lost and departed agents applies.
  - private_key - ``keys[].certificates`` names further certificates and CSRs that show whether a key may have encrypted data.
  - private_key_info - ``evidence.may_have_encrypted`` states why a key is removed only if it can be recovered.
  - >-
    key_archive, provisioned_keys - ``predecessors`` also archives the rotated keys that are still on the host. The roles archive and provision set it, so
    these keys follow a change of agents.
  - host_retirement - ``record`` records the retirement before the keys are removed.
breaking_changes:
  - >-
    A key that may have encrypted data is removed or replaced only if today's agents can recover it. This applies to ``state: absent``, ``regenerate``,
    retention after rotation, delivery, ``compromise`` and ``retire_host``. Replace lost agents and run ``archive``, or set ``destroy_unarchived: true``.
  - >-
    No such key is removed while the vault is known to be rolled back or migrated. Run ``merge`` with ``keyops_accept_rollback``, or set ``keyops_vault``
    to the new vault.
  - >-
    A signing key counts as a decryption key on every path if a certificate or CSR allows encryption or cannot be read, if it is declared with a nonsigning
    usage, or if its token also lets it decrypt. ``retire_host`` treats another program's key in the same way, unless it is declared with
    ``usage: authentication`` and has a TLS certificate. To remove such a key, set ``destroy_unarchived: true``.
  - >-
    An agent whom a run has recorded as lost or departed does not count for a removal, even after returning to the inventory. Run the playbook ``agents``,
    which asks for their proof.
  - >-
    ``destroy_unarchived: true`` in ``keyops_keys`` also lets retention, delivery and ``compromise`` remove the key or its predecessors without an archive.
    Remove the setting from items where it was meant for a single run.
  - >-
    ``rotate`` destroys a replaced key in OpenSSH format once the services are notified, like any other signing key. Declare a nonsigning usage to keep it.
  - >-
    key_export - ``force`` no longer replaces an encrypted key file, unless this host exported it or the export's password decrypts it. Move the file away.
  - key_compromise - ``dest`` (``keyops_compromise_report``) replaces only an earlier report. Choose another path.
bugfixes:
  - >-
    retire_host - revokes only the certificates of keys that end with the host, not those that an enrolment station has delivered or a host has imported.
    It completes all checks before the first revocation, and records the retirement before the first removal.
  - retire_host - honours ``destroy_unarchived`` for an archived key that cannot be recovered, and does not trust a host that was compromised and then retired.
