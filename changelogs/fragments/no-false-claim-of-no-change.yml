---
bugfixes:
  - >-
    Several errors claimed that nothing was changed although an earlier step had generated a key, had a certificate issued, or added a keyslot.
    They now state only what was refused. The summary no longer says that no key was changed if a host has failed.
