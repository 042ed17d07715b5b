---
bugfixes:
  - >-
    rotate - a CA with ``host`` is recognized by its key and chain. Its certificates are due when it has a new key under the same root,
    and one run works from the root down. If its root key has changed without a ban, ``rotate`` warns and ``status`` lists the certificates.
  - >-
    rotate - a renewed root keeps its serial number if its authority key identifier names that, so the certificates of an easy-rsa CA stay valid.
