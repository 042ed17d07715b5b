---
minor_changes:
  - private_key - warns when it generates a CA's key that the device's backup cannot include, as on a YubiHSM 2.
  - private_key, keyops_keys - ``extractable`` generates an extractable ``certificate_signing`` key on a token, if the policy's new rule ``extractable``
    is ``allowed``. Otherwise the option causes a warning for a signing key, and ``regenerate=full_idempotence`` does not replace a CA's key for its
    attributes.
  - policy - the new rule ``through_memory`` can forbid the option of that name. A recovery only warns.
  - audit - reports extractable CA keys (KL051) and token keys that have passed through memory (KL052), with the severity ``info``.
