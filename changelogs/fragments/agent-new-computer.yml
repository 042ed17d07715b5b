---
minor_changes:
  - keyops-agent - finds a directory that was restored too deep, makes it private again if the copy lost its modes, and finds a card's library
    at another path. ``check --card-library`` records a library that it does not find.
bugfixes:
  - keyops-agent and the playbooks for agents - the directory of an agent with a card works after it was copied to another path or system.
  - keyops-agent - advises restoring missing keys, instead of enrolling again. ``check`` and ``renew`` report a missing certificate, and ``enrol``
    generates no key in place of a missing one that has a certificate.
  - keyops-agent - remembers a key file that ``enrol --key`` puts outside the directory, also for an agent without a card.
