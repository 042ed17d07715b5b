---
bugfixes:
  - people - check mode now predicts that the policy refuses the recovery groups for a new decryption key.
  - people - if a merge has restored the approvals for a history, the first repetition of its order now writes the file.
