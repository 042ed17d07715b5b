---
minor_changes:
  - hsm_token - the options ``protected_keys`` and ``vault`` keep ``reinitialize`` from erasing keys that are in use.
bugfixes:
  - provision - ``reinitialize`` in ``keyops_tokens`` no longer erases a token whose keys are declared or known to be in use.
  - retire_host, private_key - a key on a token is neither removed nor regenerated while another host is known to use it.
  - rotate, key_rotation - a token key that another host uses is kept unless banned. To rotate it, set ``shared_hsm``, or ``split_shared`` if it decrypts.
