---
breaking_changes:
  - >-
    people - a row that has vanished fails each run, so that no leaver keeps a valid certificate unnoticed. Nothing is revoked, and the others are served
    first. Restore the row with a date in ``left``, or run ``compromise`` with ``keyops_departed_owner``.
  - >-
    people - a run fails at its end for work that it has left undone, such as a key that a departure or a lost device has spared, a history without a
    frozen key, delivered keys that the vault lacks, an overdue renewal, or an incomplete address book or table. So do a replaced card whose certificate is
    still valid, an incomplete export, and a recovery of data that the log lacks. Follow the printed remedy, or add the printed entry to
    ``keyops_audit_accepted``.
  - >-
    people, import - a list that is not Unicode fails the run at its end, because names may be certified or archived wrongly. So does a list of people
    that has garbled names or is cut off. Save the list as CSV UTF-8.
  - >-
    people - an order with another ``keyops_reason`` starts anew once a file of the unfinished order has been taken, so a second lost device is banned too.
    To continue an order, repeat it with its own reason.
  - >-
    people - so that no order or departure is dropped unnoticed, a run fails if it repeats a finished order whose files were taken, if it has an order
    and its limit excludes the station, or if no item of the list has the attribute for ``enabled``. Follow the printed remedy.
