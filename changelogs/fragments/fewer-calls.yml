---
minor_changes:
  - provision, rotate - with a file CA on the controller, new keys need one call to their host less.
  - rotate - with a file CA on the controller, archived keys without services need five calls to their host.
