---
bugfixes:
  - Keys on tokens - a rejected PIN is tried once for each host and run, or once in the whole run with ``shared_hsm``.
  - provision, rotate, archive, audit, compromise - a token that rejects its PIN, is absent or has a broken library blocks no other key.
  - rotate, key_options filter - the certificate of a key whose URI has ``id=`` is renewed.
  - provision - check mode no longer fails on a token in ``keyops_tokens`` whose initialization was interrupted before it had a user PIN.
