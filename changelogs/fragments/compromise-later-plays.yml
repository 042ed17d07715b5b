---
bugfixes:
  - >-
    compromise - a playbook of 1.5.0 that imports ``compromise`` runs its later plays on the fleet again. This applies if the only work left is a
    ``crl_file``, or an encrypted file whose key has no item. The run still fails, and later plays on localhost are skipped.
