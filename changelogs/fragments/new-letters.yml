---
bugfixes:
  - >-
    recovery_agents - the letters that a recovery request has written are ``new`` in the module's next run, so that a job that mails
    new letters gets them, as in 1.1.0.
