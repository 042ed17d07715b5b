---
minor_changes:
  - provision and rotate roles - warn if hosts have different decryption keys for one email address.
  - key_certificate - with a vault, hosts that share a decryption key get the same certificate.
  - fleet_audit - a decryption key is no longer reported as KL009 if each of its hosts declares its one copy in ``keyops_keys``.
    Remove such findings from ``keyops_audit_accepted``.
