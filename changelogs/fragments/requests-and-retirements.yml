---
bugfixes:
  - recovery, data_recovery - check mode no longer fails for a requester's certificate that a real run would create or renew.
  - "recovery - a recovered key gets its passphrase, mode and owner even if its item has ``state: absent`` or spells the path differently, such as with ``//``."
  - host_retirement - a certificate is not revoked while a host outside the inventory, such as a renamed one, shares its key. Retire a host's former names too.
