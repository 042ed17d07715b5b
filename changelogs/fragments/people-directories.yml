---
minor_changes:
  - people - ``keyops_people_domains`` lists the firm's mail domains. Other addresses are left out and counted, and so are the rows of guests.
  - people - ``date_order`` in ``keyops_people_columns`` declares the order of day and month.
bugfixes:
  - people - an ambiguous date no longer holds up a departure if the status shows it, or if both readings have passed.
