---
minor_changes:
  - >-
    keyops_keys - the option ``match`` accepts one level of subdirectories, as in ``key-*/enc.pem``. If a pattern matches only subdirectories, the warning
    suggests a pattern with two levels.
bugfixes:
  - >-
    archive - the keys that ``match`` selects are sealed and stored in smaller portions. A large backlog of RSA keys could exceed the deadline of a step in
    every run, so that none was archived.
  - >-
    archive, audit - a file name that is not UTF-8 no longer stops the archiving or the audit of a host. The file is named, and the other keys are processed.
  - >-
    request - if the path of a lost key that ``match`` had selected had a control character or more than 1,000 characters, the host's other lost keys could
    not be requested. They are now requested, and ``archive`` warns of the path.
