---
minor_changes:
  - people, status - name the people who have certificates of a former CA. ``keyops_rotate_before`` moves them to the present one.
  - rotate - warn of a key in use whose archive is written off, destroyed or frozen.
  - status - a delivered certificate whose key has such an archive has the state ``unrecoverable``.
bugfixes:
  - people - a key whose archive is written off, destroyed or frozen is replaced, and its certificate leaves the address book.
  - people - a renewal waits, with a warning, while the CA's own expiry allows no later certificate.
security_fixes:
  - key_certificate, provision, rotate, people - if a CA certifies an archived key for signing, the run raises an alarm, freezes the key and names
    the certificate to revoke. Before, the key was used once the CA was corrected. ``people`` also replaces such keys that it has already delivered.
