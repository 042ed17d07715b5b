---
minor_changes:
  - keyops_keys - ``purpose`` and ``names`` give a key's usage, subject, alternative names and extended key usage.
  - keyops_keys - ``request.path`` is optional; the CSR is next to the key file, or next to the ``certificate`` of a key on a token.
  - private_key - all missing directories of a new key file are created, if the top-level one exists.
