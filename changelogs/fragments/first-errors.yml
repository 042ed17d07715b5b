---
minor_changes:
  - keyops_keys - one error names the unknown options and invalid usages, purposes and names of up to ten items.
  - compromise - the errors for missing variables and for a path in ``keyops_compromised_keys`` say how to name a key by its certificate.
