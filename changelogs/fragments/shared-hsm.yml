---
minor_changes:
  - provision, rotate, audit - with the item option ``shared_hsm``, several hosts get one key on one HSM, replace it together, and are not reported as copies.
