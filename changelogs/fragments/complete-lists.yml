---
minor_changes:
  - >-
    keyops-agent - the new command ``show`` lists all keys, owners and holds of a letter, without signing or asking for a passphrase. ``answer`` prints
    that command whenever it shortens a list or a line. Letters about a change of agents name the keys, and all warnings of a step are printed.
  - decision_approval - the new return value ``covered_keys`` lists the keys of the decision.
bugfixes:
  - >-
    approve, approve_decision, lift and reshare playbooks - lists of owners, holds, former agents and unreleased shares are no longer cut, and
    ``approve_decision`` names every key before it asks for confirmation.
