---
minor_changes:
  - provision, rotate - a key is not generated or replaced while its CSR options have a mistake, and one error names the mistakes of an item together.
  - provision - no key is generated whose CSR the policy forbids, could not be signed or written, or whose CSR or certificate is the file of another item.
  - "``keyops_keys`` - ``usage: tls``, an alternative name without ``DNS:``, and option names of community.crypto get a one-line hint."
  - "``schemas/`` has JSON Schemas of the inventory variables and of policies, with which editors complete and check them."
