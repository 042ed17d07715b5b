---
breaking_changes:
  - >-
    A new certificate that is less usable than the one in use is now refused, and the run fails; it was installed with a warning, and the old key was
    destroyed. That is one without a requested name, a CA's requested limits, a chain, any alternative name or a verifiable signature, or one that is no
    longer under ``keyops_trusted_roots``. Another is ordered after 1, 2 and 4 days. If the pair in use is banned, revoked or expires within two days,
    the new one is installed, and the run fails at its end. Before you change to another CA, list its root in ``keyops_trusted_roots``.
  - >-
    A certificate that lacks a requested name now fails every run at its end, also if an earlier release has installed it. Remove the name from the
    item, correct the CA and renew the certificate, or accept ``certificate-lacks-names`` for that key in ``keyops_audit_accepted``.
  - >-
    A first certificate now fails the run at its end if it names a host only in its common name, or has a signature that the controller cannot verify.
    Set ``purpose`` in the item, or accept ``unverified-signature``. A CA's first certificate is refused if it lacks the requested limits.
