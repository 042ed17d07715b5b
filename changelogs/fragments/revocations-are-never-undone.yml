---
security_fixes:
  - >-
    provision, rotate, compromise, retire_host - a file or token CA whose records were lost, as in a fresh checkout, no longer signs a CRL that
    makes revoked certificates valid again. It withholds the CRL while its records lack a revocation that the vault notes, and warns whenever
    records are created. Add the new option ``vault`` to your own tasks of ``revoked_certificates`` and ``signed_certificates``.
  - >-
    compromise, retire_host - a certificate that the vault notes as revoked is submitted to your own CAs again, so a repeated run restores a lost
    revocation. ``key_compromise`` and ``host_retirement`` return these certificates as ``to_confirm``.
minor_changes:
  - >-
    revoked_certificates, signed_certificates - import the CA's earlier CRLs from the directory of its certificate before they sign the first one.
    Release 1.0.0 cannot read an imported revocation whose reason is neither ``keyCompromise`` nor ``cessationOfOperation``.
