---
minor_changes:
  - compromise playbook, key_compromise - ``keyops_departed_owner`` revokes all certificates of a person who has left, prevents their renewal, and keeps
    their archives. Run ``provision`` once after the upgrade, so that the vault knows the owners of signing keys.
  - deliver role, key_export - receipts, events and stored passwords name the ``key_owner`` of each key's item (option ``key_owners``).
  - provision role - warns of an installed certificate that the vault notes as revoked.
  - Printed commands omit ``-i`` if the ``ansible.cfg`` of the working directory names the inventory, so that they work in every clone.
  - data_recovery role - ``keyops_request_email`` selects one person's keys among those of a station.
bugfixes:
  - rotate role - a certificate that was recovered or copied with its decryption key is replaced when the issuer changes.
  - status playbook - no longer lists the letters about a recovery request that is completed or has expired.
  - Revocations at a PKI engine with ``auto_rebuild`` now reach its CRL at once. Run the playbook ``vault`` again, which gives the duty ``issuer`` the right
    to have it rebuilt; until then, a warning says so.
