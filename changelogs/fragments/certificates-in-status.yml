---
minor_changes:
  - status, archive_status - report the certificates that expire next or are overdue, unverified services, and each CA with its CRL. Run ``rotate`` once
    after upgrading, which records them in the vault. Keys of retired hosts are no longer listed as without a host.
  - request, recover, rotate, data_recovery, key_archive_info - accept an unambiguous shortened ID. Bans, holds and destruction refuse one, and show the
    full ID.
