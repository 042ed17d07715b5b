---
minor_changes:
  - keyops_keys - ``certificate_on_token`` stores a key's certificate on its token, as Java requires.
  - key_recovery - the option ``unwrap`` lets a recovered key unwrap keys into its token.
  - recovery_request - warn if a key that is recovered into a token without ``extractable`` could not be rotated or archived to a new group.
  - "csr, key_certificate - a decryption key in an HSM without a matching CSR gets an unsigned one, which the issuer ``authority`` certifies after a challenge."
bugfixes:
  - "rotate, recover - a key on a token keeps ``unwrap``, and so does its old key. ``provision`` warns of a key that has lost it."
  - "provision, rotate, recover - a certificate that is on a token is kept current, and is removed with its key."
  - csr - a decryption key that has moved from a file into a token keeps its CSR.
  - key_archive - the remedy for a key that cannot leave its token no longer names the playbook ``agents`` for a new recovery group.
  - rotate - the refusal of a key that was recovered without ``extractable`` has the remedy ``recover_extractable``.
  - restore_host - the open request of an interrupted recovery no longer makes the playbook fail after its key has been rotated.
