---
bugfixes:
  - provision, rotate - a CA that only ``keyops_people_keys`` names, and that the run cannot evaluate or read, causes a warning. ``crl_file`` keeps its entries.
  - people, rotate - a due CRL that cannot be renewed causes only a warning if only delivered certificates need it, none names it, and no ``crl_file`` has it.
  - people - a leaver whose row has the same placeholder as an earlier leaver's is no longer held back.
  - key_export, people - each older certificate of a key has a ``localKeyID`` of its own, so that ``openssl pkcs12`` no longer takes it for a CA's.
  - >-
    people - ``keyops_people_passwords_to``, ``keyops_letters_dir`` and the requester's passphrase and PIN count as not set if they use an undefined
    variable, as in 1.4.0. A warning names them.
  - people - a person whose note has a newer release's format is refused. The note was skipped as damaged, and an older state was written after it.
