---
breaking_changes:
  - >-
    A run no longer passes with a decryption key that it has left unarchived. It archives the other keys, and fails at its end for an old key that cannot be
    read, re-encrypted or archived, an age identity of a plugin, a post-quantum or commented one, an identity file that age refuses, an import's dual-use
    keys, and an archived key that its predecessor from a backup has overwritten. Before you upgrade, follow these warnings. If you keep such a key
    elsewhere, add the entry that the failure prints to ``keyops_audit_accepted``.
  - >-
    More input that has no effect now fails the run at its end, where it was a warning. This applies to ``regenerate`` under ``apply``, ``unwrap`` or
    ``extractable`` that a key lacks, a variable of ``people`` that uses an undefined value, a value of ``-e`` that was cut at a space, a numeric
    ``keyops_key_owner``, an ``on_calendar`` without a future date, a directory that ``adopt`` does not find, and a key that two roles declare differently.
    Before you upgrade, correct what these warnings name.
  - >-
    A run also fails at its end if a file has lost its extended attribute or SELinux type, if a CA has signed a renewal against an enforced rule of your
    policy, or if ``apply`` cannot recover a requested key to its destination. Follow the printed remedy; for the CA, ``enforce: false`` keeps the warning.
bugfixes:
  - apply, archive - A run fails at its end if only a host's receipts show that the vault was rolled back.
  - >-
    apply - ``lost: replace`` gives up a lost age identity for good, also in a file whose identity in use is post-quantum or a plugin's.
