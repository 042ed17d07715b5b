---
minor_changes:
  - "private_key, provision - a ``certificate_signing`` key that its token no longer has is reported as lost. Set ``lost: replace`` to generate one."
  - provision - warns when it generates a missing unarchived token key again, or creates a token in place of one that had keys.
bugfixes:
  - Keys on tokens - another spelling, library, PIN source or serial number in a URI no longer hides a lost key, old keys or an unfinished rotation.
  - audit - a declared or archived key whose token is not attached is reported as not searched (KL027), and never as lost (KL031).
  - lost_key_info - the host loads only the PKCS#11 libraries that the task names, and not those in the vault's notes.
  - compromise, retire_host - a stolen key on a token of ``keyops_keys`` is found under any label.
