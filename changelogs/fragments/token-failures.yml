---
bugfixes:
  - A PIN that a token has rejected is tried once for each host and run, and once in the whole run for an HSM with ``shared_hsm``.
  - provision, rotate, archive, audit and compromise - a token that rejects its PIN, is absent or has a broken library blocks no other token or key file.
  - rotate - the certificate of a key whose URI has ``id=`` is renewed, and a key that is itself due is named. The filter ``key_options`` selects such keys.
