---
minor_changes:
  - >-
    provision, rotate - a role's own call now warns if the collection's playbooks would read the role's line (``keyops_keys__NAME``) differently: because
    of a fact, a lookup with a relative path, or a secret that only the play has. The names of a certificate may still use facts.
bugfixes:
  - >-
    playbooks - a role's passphrase or PIN is no longer taken from a file in the installed collection, where the lookup ``password`` invented a new one for
    a relative path. Only that key fails, also in ``recover``. The same applies to a key if the file with its secret is not found.
  - >-
    validate, key_export - the warning about password files in the installed collection advised moving them into the project, which could overwrite the
    real passphrase. It now advises keeping an existing file.
