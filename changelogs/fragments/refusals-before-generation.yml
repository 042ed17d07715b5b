---
bugfixes:
  - apply, archive, provision - a change of a recovery group that ``agents`` has not recorded yet no longer fails a host that has nothing to seal. The run
    only warns, as long as the agents in the inventory can recover the host's archived keys.
  - apply, provision, rotate - an unreadable file in a key's directory, such as an unrelated PKCS#12 file with a password, no longer refuses a key that the
    host is generating, or has generated and archived. It left a new key without an archive, and let a certificate expire.
  - apply, provision, rotate - a decryption key is no longer generated and left without an archive if the policy refuses its archive or its recovery groups, if
    its path is in an SSH directory, or if its ``certificates`` name another key's file.
