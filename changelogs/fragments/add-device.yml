---
minor_changes:
  - people - the order ``keyops_people_add_device`` serves a phone or a second computer, and revokes nothing.
bugfixes:
  - people - the address book keeps a usable certificate until the page of its successor has been taken too.
