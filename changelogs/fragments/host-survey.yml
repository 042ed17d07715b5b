---
minor_changes:
  - private_key_info - ``search.near_keys`` also searches the directories of these keys, with their passphrases.
  - key_compromise - ``found_as`` reads each host's search from its registered variable, and ``volumes`` returns which volumes to search.
  - lost_key_info, recovery_request - ``selection`` returns the recovery requests to create, and ``pins_from`` supplies their PINs.
bugfixes:
  - private_key_info, compromise, retire_host - a declared key in a directory that cannot be entered is an error, and no longer counts as absent.
  - private_key_info, audit, compromise, retire_host - a token key's successor and predecessors are found without ``keyops_audit_tokens``.
  - retire_host - a key on a token for which no item has a PIN is kept and listed, and no longer fails the run.
  - lost_key_info, recovery - a successor or predecessor that is on its token is no longer reported as lost.
