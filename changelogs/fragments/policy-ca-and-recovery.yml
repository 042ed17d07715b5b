---
minor_changes:
  - signed_certificates - the options ``policy`` and ``renewals`` compare the CA's key with the policy.
  - recovery_request, key_recovery, recovery role - a destination that violates the policy causes a warning, which the letters and the event log show too.
bugfixes:
  - >-
    provision, certify, rotate, key_certificate - a CA key that violates an enforced rule in ``usages.certificate_signing`` signs no first
    certificate; renewals warn.
  - audit role, fleet_audit - the keys of the file and token CAs that the inventory names are audited.
