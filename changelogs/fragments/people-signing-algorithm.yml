---
breaking_changes:
  - >-
    people - an entry for ``smime_signing`` defaults to ``rsa-3072``, because Thunderbird offers an elliptic-curve
    signing certificate for encryption too. Each person gets it with their next renewal, and no key is replaced for
    this reason alone. To keep P-256, for example because your CA's profile or your policy requires it, add
    ``algorithm: ec-p256`` to the entry.
