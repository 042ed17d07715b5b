---
minor_changes:
  - request, recover, restore_host, recover_data, drill - they write the letters and read the replies, so a recovery needs no run of ``agents``.
  - recover - ``keyops_request_id`` is optional if the host has one open recovery request.
  - recovery_request, key_recovery, data_recovery - the options ``letters`` and ``letters_dir``.
bugfixes:
  - recover, restore_host - the status and the audit no longer report a recovered key as not seen.
  - status - a key that only lacks its certificate is shown with the date on which it was present, or as lost once its recovery is requested.
