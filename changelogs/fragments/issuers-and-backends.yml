---
trivial:
  - Code asks an issuer or a vault backend for its capabilities instead of testing its name.
