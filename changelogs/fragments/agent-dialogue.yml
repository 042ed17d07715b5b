---
minor_changes:
  - keyops-agent - a letter shows the names in its keys' certificates, its deadline, and what is not verified.
  - keyops-agent - a letter in place of a command is answered. Without arguments, a terminal shows a menu.
  - >-
    keyops-agent - missing keys and cards, frozen keys and other obstacles are reported before the first code or
    passphrase, and errors give remedies for agents. ``no`` stops at any prompt.
  - keyops-agent - ``show`` without a letter lists the letters on the vault server.
  - keyops-agent - a very weak new passphrase gets a warning.
