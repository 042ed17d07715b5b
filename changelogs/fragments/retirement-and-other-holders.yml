---
bugfixes:
  - retire_host - a key that the vault knows only as another host's stays. If the host's address leads to another host's
    machine, the run fails before it changes anything. The report lists the declared keys that were not found.
  - retire_host - a key file that another host may use on shared storage stays, and the report names that host.
  - retire_host - a certificate is not revoked if another host is known to use its key, even without a certificate of
    its own.
  - compromise - a token key that the compromised host has used without a certificate, and that another host has
    registered, is no longer overlooked. The report asks whether to ban it.
