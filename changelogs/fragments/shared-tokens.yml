---
minor_changes:
  - hsm_token - the options ``protected_keys`` and ``vault`` keep ``reinitialize`` from erasing keys that are in use.
bugfixes:
  - provision - ``reinitialize`` in ``keyops_tokens`` keeps a token that holds a declared key, or one that the vault knows to be in use, and warns.
  - "retire_host, private_key - a key on a token stays, with a warning, while another host is known to have it on a token. ``regenerate`` is refused for it."
  - >-
    rotate, key_rotation - a key that another host is known to have on a token is replaced only with ``shared_hsm``, if it is banned, or if it
    decrypts and has ``split_shared``. Otherwise its certificate is renewed.
