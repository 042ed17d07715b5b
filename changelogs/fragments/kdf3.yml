---
minor_changes:
  - "data_recovery - decrypts messages to ML-KEM keys that use KDF3, as Bouncy Castle's do by default."
