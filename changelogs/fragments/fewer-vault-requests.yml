---
minor_changes:
  - >-
    A role's task for a host keeps its connections to the vault server for all its work, parses ``vault.ca_cert`` once, and repeats fewer requests.
