---
minor_changes:
  - >-
    keyops-agent - runs on Windows without WSL, also as ``keyops-agent.exe``. It was tested only under Wine. Hosts and the controller still need a
    POSIX system.
  - >-
    keyops-agent - shows the names in the certificates of a letter's keys, its deadline, and what is not verified.
  - >-
    keyops-agent - answers a letter that is given in place of a command, and shows a menu on a terminal if there are no arguments. ``show`` without a
    letter lists the letters on the vault server.
  - >-
    keyops-agent - reports missing keys and cards, frozen keys and other obstacles before the first prompt, with remedies for agents. ``no`` stops at
    any prompt, and a very weak new passphrase gets a warning.
  - >-
    keyops-agent - finds a directory that was restored too deep, makes it private again if the copy lost its modes, and finds a card's library at
    another path. ``check --card-library`` records a library that it does not find.
bugfixes:
  - >-
    keyops-agent and the playbooks for agents - the directory of an agent with a card works after it was copied to another path or system.
  - >-
    keyops-agent - advises restoring missing keys, instead of enrolling again.
  - >-
    keyops-agent - remembers a key file that ``enrol --key`` puts outside the directory, also for an agent without a card.
  - >-
    recovery_agents - the letters that a recovery request has written are ``new`` in the module's next run, so that a job that mails new letters gets
    them, as in 1.1.0.
  - >-
    recovery_agents - if a group has lost its quorum for an unused disk key, the key's other groups are asked to approve destroying its replaced
    shares. The playbook ``agents`` failed on every run with "Old shares remain".
  - >-
    recovery_agents - if a group has lost its quorum for an unfrozen key that another group can recover, ``agents`` names the key instead of failing
    on every run. A key that signs cannot be archived again.
