---
bugfixes:
  - >-
    key_certificate, provision, rotate - a certificate that the host has kept uninstalled, for example after a rollback, is no longer
    installed if a task has revoked it meanwhile. Only revocations by ``compromise`` and ``retire_host`` were considered.
  - >-
    provision, rotate, retire_host - a certificate that a task has revoked no longer causes the warning about different decryption keys
    for one address, and is not listed under "Not revoked".
  - audit - KL049 reports a certificate's own revocation even if its CA is revoked too, as ``rotate`` does.
