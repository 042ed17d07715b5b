---
bugfixes:
  - shared decryption keys - a host no longer counts as a clone if its certificate has only the subject ``CN=NAME``, and another host's has the
    alternative name ``NAME``.
