---
security_fixes:
  - >-
    keyops-agent - if its input was not a terminal, ``answer`` did not ask for the officer's code of a letter about a handover or a lost agent. A forged
    letter could therefore move all of an agent's shares to a colleague. If a script has answered such letters, search its output for
    ``the officer's code is not checked``, and ask the officer whether they have sent each of those letters.
breaking_changes:
  - >-
    keyops-agent - ``answer`` asks for the officer's code of a handover or a lost agent on a pipe too, so that a script cannot sign a forged letter.
    Add that code as the first line of the piped answers. The playbook ``agents`` prints it, also for letters that are already sent.
