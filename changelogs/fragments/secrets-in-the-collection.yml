---
security_fixes:
  - >-
    Playbooks - with a relative path, the lookup ``password`` writes its secret into the installed collection, where the
    next upgrade deletes it. A key that was encrypted with it, such as a CA's, was then lost. Such a secret now encrypts
    no new key or export, and a due certificate is renewed with its present key. To find out whether you are affected,
    look for files other than YAML and ``README.md`` in the collection's directory ``playbooks``, **before you upgrade**.
breaking_changes:
  - >-
    Playbooks - a secret in the installed collection fails the run at its end (``secret-in-collection``), so that it is
    not lost. **Before you upgrade**, move each such file from the collection's directory ``playbooks`` into your
    project, and give the lookup ``password`` that absolute path. A run that finds one prints the command.
