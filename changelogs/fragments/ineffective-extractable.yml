---
breaking_changes:
  - >-
    A signing key on a token is not generated if its item's ``extractable`` would have no effect, so no CA starts with a key that its backup omits. Remove the
    option, or, for a CA's key, set ``usages.certificate_signing.extractable`` to ``allowed`` in the policy. An existing key is still
    renewed and rotated, but the run then fails with ``ignored-extractable``.
  - >-
    A CA's first key on a YubiHSM 2 is generated only if its item has ``extractable: true`` or ``extractable: false``, because the device can never back up an
    unextractable key. An existing key is still rotated without that option, but that run then fails.
