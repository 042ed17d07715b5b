---
bugfixes:
  - compromise - a departure revokes the certificate of a signing key that got its ``key_owner`` after its host was renamed.
