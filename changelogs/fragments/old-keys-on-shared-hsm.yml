---
bugfixes:
  - compromise - the report on a compromised host names the old keys that it could use on a shared HSM, even those from before it joined.
