---
breaking_changes:
  - >-
    key_export, deliver - an export of an ML-KEM key with ``password_to`` is refused without
    ``password_to.post_quantum_certificate``, because a quantum computer could decrypt the password and so the key.
    Add that option with ``vault: true``, or give ``password``.
