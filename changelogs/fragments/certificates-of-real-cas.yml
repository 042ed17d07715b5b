---
minor_changes:
  - signed_certificates, revoked_certificates - a CA with a P-384, P-521 or Brainpool key signs certificates and CRLs with the hash that matches its
    curve, in a file and on a token.
  - signed_certificates, key_certificate - a CA's file and a CA's response may contain cross-signed certificates. All currently valid paths are
    installed, and the CA lasts as long as its longest-lived path.
  - csr - warn if ``subject_alt_name`` of a server omits its common name.
  - csr - a name that is derived from the common name is written in lower case, with A-labels and without a trailing dot. Such a CSR is rewritten
    once, and its certificate is kept.
  - adopt - comment on ``clientAuth`` in a server's certificate, which public CAs no longer issue. The error for a certificate that lacks a requested
    extended key usage names the option to change.
bugfixes:
  - key_certificate, key_rotation, fleet_audit - verify ML-DSA signatures if the library cryptography can. A signature that it cannot verify no
    longer causes a certificate to be refused as not signed by its issuer, but a warning.
  - key_certificate - keep a valid certificate that the library cryptography cannot parse, such as one from Java 8's keytool, instead of replacing it.
  - signed_certificates - refuse a CSR with an empty subject and no critical subject alternative name, because Java rejects its certificate.
