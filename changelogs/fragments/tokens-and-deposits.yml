---
bugfixes:
  - agents - a key that another recovery group can still recover is not written off. Recover it and archive it again.
  - audit - a key on a token that is declared for ``authentication`` or ``certificate_signing`` is no longer reported as having two usages (KL007).
  - escrow_deposit - check mode no longer removes the unfinished file of another run.
  - provision - if an interrupted rotation has left two keys with one label on a token, the error says to run ``rotate``.
  - agents - a disk key that is replaced or whose host is retired, and that only another group can recover, no longer fails every run.
