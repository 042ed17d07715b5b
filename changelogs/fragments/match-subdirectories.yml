---
minor_changes:
  - The option ``match`` accepts one level of subdirectories, as in ``key-*/enc.pem``. If a pattern sees only subdirectories, the warning shows such a pattern.
bugfixes:
  - The keys that ``match`` selects are sealed and stored in smaller portions. A large backlog of RSA keys could exceed the deadline of a step in every run,
    so that none was archived.
  - A file name that is not UTF-8 no longer stops the archiving or the audit of a host. The file is named, and the other keys are processed.
  - A lost match whose path has a control character or more than 1,000 characters no longer stops the request for the host's other lost keys.
    ``archive`` warns of such a path.
