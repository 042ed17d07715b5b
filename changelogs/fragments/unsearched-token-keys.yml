---
bugfixes:
  - >-
    retire_host - the report now names a key that stays on a token because its item has ``state: absent`` and ``provision`` has not removed it yet. Before, the
    run succeeded and did not mention that key.
  - >-
    compromise - the report now names a stolen key on a token that was not searched, because the key's item is deleted or has ``state: absent``. Before, the
    run succeeded and did not mention a signing key, or said that it had not found an archived key.
