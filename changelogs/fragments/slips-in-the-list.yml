---
minor_changes:
  - people - ``--diff`` shows what each changed row means, and every return is a warning.
  - people - the run and the agents' letters warn if a requested key was certified for an address that is now another person's.
bugfixes:
  - people - rows that take other people's addresses, or that another station's list contradicts, are not applied until ``keyops_people_confirm`` names them.
  - people - a file without a column for departures lets nobody return, and another case of a name gives no new keys.
  - people - a waiting file for a former name or address is withdrawn, and its new certificates are revoked.
