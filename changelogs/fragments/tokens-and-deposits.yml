---
bugfixes:
  - agents - if one recovery group has lost its quorum and another has not, the remedy is to recover the keys and archive them again; a write-off is refused.
  - audit - a key on a token that ``keyops_keys`` declares for ``authentication`` or ``certificate_signing`` is no longer reported as having two usages (KL007).
  - escrow_deposit - check mode no longer removes the unfinished file of another run, and the error for a group without keys has a remedy.
  - provision - if an interrupted rotation has left two keys with one label on a token, the error says to run ``rotate``.
  - agents - a replaced disk key that only another group can recover no longer fails every run.
