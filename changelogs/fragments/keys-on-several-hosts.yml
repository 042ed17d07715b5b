---
breaking_changes:
  - >-
    A decryption key is not replaced while a host that shares it is neither in the inventory nor retired, so that host can still read new data. The key's
    certificate is renewed, and the run fails. Run ``retire_host`` for a host that is gone or was renamed, or set ``split_shared: true`` in the item. A banned
    or revoked key is still replaced.
