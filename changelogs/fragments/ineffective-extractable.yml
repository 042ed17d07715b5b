---
breaking_changes:
  - >-
    A signing key on a token is not generated if its item's ``extractable`` would have no effect, so no CA starts with a key that its backup omits. Remove the
    option, or, for a CA's key, set ``usages.certificate_signing.extractable`` to ``allowed`` in the policy. Existing keys and their rotations are unaffected.
