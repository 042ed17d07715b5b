---
bugfixes:
  - audit - a key on a token that ``keyops_keys`` declares for ``authentication`` or ``certificate_signing`` is no longer reported as having two usages (KL007).
  - provision - if an interrupted rotation has left two keys with one label on a token, the error says to run ``rotate``.
