---
minor_changes:
  - signed_certificates - the options ``policy`` and ``renewals`` compare the CA's key with the policy.
  - recovery_request, key_recovery, recovery role - a destination that violates the policy causes a warning.
bugfixes:
  - provision, certify, rotate, key_certificate - a CA key that violates an enforced rule for ``certificate_signing`` signs only renewals.
  - audit role, fleet_audit - the keys of the file and token CAs that the inventory names are audited.
