---
minor_changes:
  - "keyops_keys - with ``shared_hsm``, several hosts get one key on one HSM, and replace it together."
  - "keyops_keys - ``certificate_on_token`` stores a key's certificate on its token, as Java requires."
  - "authority issuer - certifies a decryption key in an HSM that has no matching CSR, after a challenge."
  - "key_recovery - the option ``unwrap`` lets a recovered key unwrap keys into its token."
  - "recovery_request - warns if a key could not be rotated or archived again after a recovery into a token without ``extractable``."
  - "provision - warns when it generates a missing unarchived token key again, or creates a token in place of one that had keys."
breaking_changes:
  - "provision, private_key - a ``certificate_signing`` key that is missing from its token is reported as lost. Set ``lost: replace`` to generate another."
  - "provision - ``reinitialize`` no longer erases a token whose keys are declared or in use. To erase it, run ``hsm_token`` without ``protected_keys``."
  - "rotate - a token key that another host uses is kept unless banned. To rotate it, set ``shared_hsm``, or ``split_shared`` if it decrypts."
  - "retire_host, private_key - a token key is neither removed nor regenerated while another host is known to use it. Retire hosts that are gone."
security_fixes:
  - "lost_key_info - the host loads only the PKCS#11 libraries that the task names, and not those in the vault's notes."
bugfixes:
  - "tokens - a rejected PIN is tried once for each host and run. A token that rejects it, is absent or has a broken library blocks no other key."
  - "tokens - another spelling, library, PIN source or serial number in a URI no longer hides a lost key, old keys or an unfinished rotation."
  - "tokens - a certificate on a token is kept current, and is removed with its key."
  - "tokens - a key keeps ``unwrap`` when it is rotated or recovered, and its CSR when it moves from a file into a token."
  - "rotate - an old signing key on a token is destroyed only if the new key works, and an interrupted switch is completed."
  - "rotate - all keys are checked before the first is changed, also token keys and age identities. A successor that is a copy of the key in use is reported."
  - "rotate - renews the certificate of a key whose URI has ``id=``."
  - "audit, compromise, retire_host - find a token key's successor and predecessors without ``keyops_audit_tokens``, and a stolen key under any label."
  - "audit, lost_key_info - no longer report a key as lost if its token is not attached, or if it is a successor or predecessor on its token."
  - "audit - a TLS or CA key on a token is no longer reported as having two usages (KL007)."
  - "retire_host - a token key for which no item has a PIN is kept and listed, and no longer fails the run."
  - "provision - check mode no longer fails on a token whose initialization was interrupted."
  - "recovery_request - accepts a destination that begins with ``PKCS11:`` in upper case."
