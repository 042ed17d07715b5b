---
breaking_changes:
  - >-
    A rule that you wrote in a policy's ``all_usages`` now also refuses first certificates from a CA whose key violates it; it only warned. Renewals
    continue. Correct the CA's key, or give the rule another value or ``enforce: false`` under ``usages.certificate_signing``.
