---
bugfixes:
  - >-
    compromise - ``--check`` no longer fails for the ``ca_file`` or ``crl_file`` of a key that has not been provisioned yet. It warns, as the real run
    does.
