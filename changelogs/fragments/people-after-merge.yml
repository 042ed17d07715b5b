---
bugfixes:
  - merge - names each order for a lost device that must be repeated, and each order of ``people`` that a repetition would start afresh.
  - people - no longer says that revoked certificates stay valid, and says when an order waits for the person's row.
