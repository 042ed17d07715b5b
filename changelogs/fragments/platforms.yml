---
bugfixes:
  - >-
    enrol no longer requires Linux-only calls, Python 3.14 is supported, and the errors for Mitogen and FIPS mode name their cause.
  - >-
    prepare, schedule - package names are translated for dnf, zypper and apk. A job with an environment file is refused on systemd before 247.
  - >-
    private_key - accepts RSA signing keys of PIV cards, and generates keys on tokens without ``C_SetAttributeValue``.
  - data_recovery - a directory sealed on a file system without ``O_TMPFILE``, such as NFS, now verifies.
