---
breaking_changes:
  - >-
    provision, rotate - for ACME, an IP address in ``names`` became the common name, which Let's Encrypt refuses. New certificates have the first host
    name instead, or no subject. To keep the address with another ACME server, set ``request.subject`` to the string ``CN=ADDRESS``.
  - >-
    audit - passed although a declared key that had been in service was gone, or displaced by an older backup. It now fails by default (KL055, or
    KL031 for an archived key). Follow the finding's remedy.
  - >-
    audit - passed although clients were referred to an expired CRL. It now fails by default (KL053). Run ``rotate``, and publish the new CRL.
  - >-
    compromise - succeeded with a CRL that could lack revocations, if the CA's records were lost. It now bans and replaces the key, and then fails.
    Restore the records, and keep them in a persistent directory.
  - >-
    keyops-agent - ``check`` and ``renew`` overlooked a key whose certificate was missing, and ``enrol`` could replace a missing key with one that
    decrypts no share. They now fail. Restore the file from the agent's backup.
  - >-
    playbooks - a controller without state took a restored vault for current, and could destroy keys or miss bans. Every check for a rollback now also
    uses ``keyops_expected_heads``, which must be valid, and the host's receipts. Accept a rollback with ``merge``.
  - >-
    provision - succeeded without enforcing a ``keyops_policy`` in ``group_vars`` or ``host_vars`` next to the importing playbook. With
    ``keyops_strict``, it now fails. Move the policy to the inventory.
  - >-
    provision, rotate - after a restore from before the last rotation, they certified the former key and hid the loss of the current one. They now
    fail with ``KeyLost`` and its remedies. A rollback of both key and certificate still succeeds.
  - >-
    provision, rotate - a token that lets a decryption key sign could pass its test by rejecting malformed input. A new key or successor there is now
    refused. To use the token anyway, add the ``accept_findings`` line from the error.
  - >-
    provision, rotate - a key that had lost its label on a YubiHSM was taken for a leftover or a successor, and could be destroyed. It is now kept.
    For a rotated key, the run fails and names the label to restore.
  - >-
    retire_host - destroyed the key of a CA that was still in use. It now keeps a CA's key, and leaves its certificate valid. To end a CA with its
    host, set ``destroy_unarchived`` in its item.
  - >-
    rotate, key_rotation - destroyed a CA's old key, which alone can revoke its certificates. It now stays unless it is banned. If its token cannot
    keep it, as on SoftHSM2, the switch is refused. Use a second label, or set ``destroy_unarchived`` in the item.
  - >-
    rotate - in an NSS database, a switch destroyed the successor, and could destroy the old key too. On a token that can neither copy nor relabel
    keys, it could not finish. Such a key now only has its certificate renewed, and fails if it is due itself. Use a new label.
  - >-
    services - a restart of a systemd unit without a process, such as Debian's ``postgresql``, passed while the service was down. The run now fails
    and restores the previous key if a unit that it consists of does not come back. Without such units, it warns unless the key has ``verify``.
  - >-
    status - passed after a ``merge`` during a known rollback had left bans in the copy, so stolen keys counted as valid. It now fails until ``merge``
    restores them, or dismisses them with ``keyops_dismiss_bans``.
  - >-
    tokens - a decryption key could never be archived if its token wraps keys but cannot copy them. As on other tokens that wrap, a new one is now
    extractable, unless its item has ``archive: false`` (in private_key, ``archive: never``).
