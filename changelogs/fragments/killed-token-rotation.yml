---
bugfixes:
  - key_rotation - after a killed switch on a token, the old public key no longer remains under the new key's label.
