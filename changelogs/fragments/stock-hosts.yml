---
minor_changes:
  - prepare - pycryptodomex is required only on hosts that archive keys with a threshold of 2 or more. If the distribution lacks
    it, its wheel is installed in the virtual environment, also from ``keyops_wheels``. RHEL no longer needs EPEL.
  - prepare - warn if sudo has ``requiretty``, or if its input log (``log_input``) records the PINs and passphrases that modules
    receive. If your hosts have that log, exempt the account and change those secrets.
bugfixes:
  - provision, rotate - a host without pycryptodomex no longer generates a key that it then cannot archive.
  - The summary gives the cause if sudo requires a terminal, or if pip cannot reach a package index.
  - prepare - all users can read a new virtual environment, whatever root's umask is.
