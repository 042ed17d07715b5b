---
minor_changes:
  - >-
    private_key, provision - a ``certificate_signing`` key that its token no longer has is reported as lost until its item has ``lost: replace``.
    Other unarchived keys are generated again with a warning, and ``keyops_tokens`` warns when it creates a token in place of one that had keys.
bugfixes:
  - >-
    Keys on tokens - a change of the library, the PIN's source, the serial number or the spelling in a URI no longer hides a lost key, old keys or an
    unfinished rotation.
  - audit - an archived key whose token is not attached is reported as not searched (KL027, high), and no longer as lost (KL031).
  - lost_key_info - the host loads only the PKCS#11 libraries that the task names, and not those in the vault's notes.
  - compromise, retire_host - all keys on the tokens of ``keyops_keys`` are searched, so a stolen key is found after its item has got another label.
