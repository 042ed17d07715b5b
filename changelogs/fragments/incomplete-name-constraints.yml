---
breaking_changes:
  - >-
    A CA with ``name_constraints.permitted`` gets its first certificate only if the constraints mention host names, IP addresses, email addresses and URIs,
    because it could certify any name of an omitted type. Add the missing types, or accept ``incomplete-name-constraints``. Existing CAs keep their limits.
