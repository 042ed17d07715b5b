---
minor_changes:
  - status and audit show a rollback (``rolled_back``, KL050) and a revoked certificate of a declared key (KL049) until it is resolved.
bugfixes:
  - rotate tries a certificate again that was rolled back during provision, and knows the revocations of every task that was given the vault.
