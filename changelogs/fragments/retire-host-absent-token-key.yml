---
bugfixes:
  - >-
    retire_host - the report now names a key that stays on a token because its item has ``state: absent`` and ``provision`` has not removed it yet. Before, the
    run succeeded and did not mention that key.
