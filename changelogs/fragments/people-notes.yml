---
security_fixes:
  - people - a writer of the vault could put any path and address into ``waiting.json``, and any address into a CSR.
    Addresses now come from the list, and a path must be that person's file or page in ``keyops_people_dir``.
    The table leaves out a person without a valid row, with a warning.
  - people - a certificate from the vault enters the address book or a file's chain only if the station's receipt, an
    issuer or ``keyops_trusted_roots`` vouches for it. If no CA is known, it is added with a warning. List the root of a
    former CA whose certificates are adopted or belong in histories.
