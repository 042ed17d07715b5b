---
security_fixes:
  - >-
    The last copy of a decryption key was removed from its host although no recovery agent had ever decrypted a share. If the agents' private keys were
    unusable, the key was lost. To find out, run the playbook ``agents`` and collect the proofs; ``status`` then names each key that cannot be recovered.
breaking_changes:
  - >-
    ``state: absent``, ``regenerate``, ``retire_host`` and the retention of old keys remove an archived key from its host only after a quorum of its
    recovery group has proven once that it can decrypt. Banned and delivered keys are exempt, as are items with ``destroy_unarchived`` or
    ``old_keys: expendable``. If your agents have never answered a letter that asks for a proof, run the playbook ``agents`` and collect their replies.
    With a vault server, run the playbook ``vault`` first, or add the right to read ``approvals/proof/*`` to your own policy for the archiver.
    The role ``testing`` proves for its agents.
