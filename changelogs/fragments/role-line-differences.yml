---
minor_changes:
  - >-
    provision, rotate - a call from your own role now warns if the collection's playbooks would read other values from the role's list of keys
    (``keyops_keys__NAME``). The cause can be a fact, a lookup with a relative path, or a secret that only your play has. The names of a certificate may still
    use facts.
bugfixes:
  - >-
    playbooks - if a role's list of keys read a passphrase or PIN with the lookup ``password`` and a relative path, the lookup generated a new secret inside
    the installed collection. The playbooks, including ``recover``, now fail for that key, and process the other keys. A key also fails if the file with its
    secret is not found.
  - >-
    validate, key_export - the warning about password files in the installed collection advised moving them into the project, which could overwrite the real
    passphrase. It now advises keeping an existing file.
