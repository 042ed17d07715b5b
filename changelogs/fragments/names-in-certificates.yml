---
minor_changes:
  - people - client certificates have the user principal name, if ``keyops_people_columns`` maps ``upn``.
  - people - the error for an address in two rows says how to list a shared mailbox.
  - csr - if ``subject_alt_name`` begins with an email address, so does a new CSR. An existing one stays.
bugfixes:
  - people - new certificates have the addresses as the list spells them, and not in lower case. Nobody gets new keys
    for that.
