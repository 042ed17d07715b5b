---
breaking_changes:
  - >-
    ``compromise`` does not revoke the certificate of a stolen key that your own play still uses, so the service keeps working. It fails with the command for
    that play. Run that command and then ``compromise`` again, or set ``keyops_revoke_first`` to revoke at once.
  - >-
    ``rotate`` and ``apply`` remove a banned old decryption key or age identity if the agents can recover it, or if its item has ``old_keys: expendable``. So
    your own play finishes an incident. To keep such a key on its host, set ``old_keys: keep`` in its item.
  - >-
    ``retire_host`` changes nothing while the host has an encrypted key file of your own play, so that no such key is left behind. Set ``state: absent`` in its
    item for that host, run the printed command, and repeat ``retire_host``.
minor_changes:
  - >-
    With ``keyops_revoke_removed``, ``retire_host`` also revokes the certificates of keys that you have removed from the host earlier.
security_fixes:
  - >-
    ``compromise`` succeeded if the file of a stolen key of your own play had been deleted, although a service still had the key in memory. It now fails with
    the command for that play. If you have deleted such a file and have not run the play since, check which certificate the service presents.
bugfixes:
  - >-
    A banned key or age identity that you have deleted is not reported as lost. If its item has no key left, ``provision`` and ``apply`` generate a new one.
  - >-
    ``compromise`` searches the key files of your own plays, even outside ``keyops_audit_paths``. It recognizes an encrypted key by its certificate. For a
    stolen key on a token, it fails with the command for your play.
  - >-
    ``retire_host`` searches the directories of your own plays' key files, even outside ``keyops_audit_paths``. It left such keys on the host.
  - >-
    ``retire_host`` removes a combined file that your own play declares, and keeps and lists one that no item declares. It failed for both.
