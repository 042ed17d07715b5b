---
bugfixes:
  - audit - for the expired certificate of a decryption key that nothing renews, the remedy says to accept the finding if the key is kept only for old data.
