---
breaking_changes:
  - >-
    disk_keys - if agents have post-quantum keys and the controller cannot add that layer, no disk key is enrolled. Its shares were stored without the layer,
    and backups keep such shares. Install ``cryptography`` 48 or later on the controller. The audit reports existing such keys as KL036.
