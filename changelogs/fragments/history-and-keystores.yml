---
minor_changes:
  - >-
    key_archive, provisioned_keys - ``other_keys`` names the host's other keys, and the passphrases of its PKCS#12 keystores. The certificates in
    their directories count as usage evidence, so the roles refuse a copy of a signing key that the same host declares.
  - >-
    archive_status - the controller keeps an index of the event log, so the status reads only new events and those that it reports on.
  - >-
    Rotating and archiving no longer read all location notes of the host and of the other hosts, or parse the old certificates of other keys.
    Upgrade all controllers of a vault together: if 1.0.0 later provisions a recovered key, rotation may not see that the key is shared until this
    release has run ``provision`` or ``archive`` on that host.
bugfixes:
  - >-
    A keystore that ``keyops_keys`` declares with its passphrase no longer prevents archiving the keys in its directory.
