---
security_fixes:
  - >-
    deliver, key_export - the profiles ``windows`` and ``legacy`` accepted a password of 8 characters, although their key derivation makes
    guesses cheap. Look for passwords of fewer than 12 characters in the exports with these profiles. If such a file may have reached another
    person, run ``compromise`` for its keys.
breaking_changes:
  - >-
    deliver, key_export - with the profile ``windows`` or ``legacy``, a file is written only if its ``password`` has at least 12 characters.
    Existing files stay. Give a longer password, generate one with ``password_to``, or add the entry that the error prints to
    ``keyops_audit_accepted``.
