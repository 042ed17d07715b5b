---
bugfixes:
  - keyops_keys - ``retire_host``, ``rotate`` and ``deliver`` accept the spellings of ``state``, ``usage`` and ``algorithm`` that ``provision``
    accepts, such as ``Absent``, in checks that had recognized only the standard one.
  - by_issuer, crl_renewals, key_options and card_certificates filters - an item with an issuer and an empty ``request`` gets an error
    that names it, instead of a ``TypeError``.
