---
minor_changes:
  - people - ``keyops_people_columns`` maps the list's columns to an export's headers or a directory's attributes.
    It can join a name, and read an account's status as a departure.
  - people - the list may have ``proxyAddresses``, placeholders for no end, and dates whose order their column settles.
  - people - warnings name an unread status or last day, a last row that looks cut off, and garbled or overlong names.
