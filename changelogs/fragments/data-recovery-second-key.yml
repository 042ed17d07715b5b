---
bugfixes:
  - data_recovery - a run with other keys into the same ``dest`` no longer replaces decrypted data with ciphertext.
  - data_recovery - a single ``.emlx`` source with a ``dest`` that ends in ``.eml`` is written as a plain message again.
