---
bugfixes:
  - >-
    A private key on a token is no longer destroyed only because its label is ``keyops-unfinished`` or
    ``keyops-removed``. Unless the host has noted it, or a working copy remains, it stays, and a warning names it.
  - A rotation on a token tests the copy under the new label before it destroys the original.
