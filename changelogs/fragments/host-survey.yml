---
minor_changes:
  - "private_key_info - ``search.near_keys`` also searches the directories of these keys, with their passphrases."
  - "key_compromise - ``found_as`` reads each host's search from its registered variable, and ``volumes`` returns which volumes to search."
  - "lost_key_info, recovery_request - ``selection`` returns the recovery requests to create, and ``pins_from`` supplies their PINs."
bugfixes:
  - "audit - a declared key on a token that is not attached is reported as not searched (KL027)."
  - >-
    private_key_info, compromise, retire_host - a declared key in a directory that the remote user cannot enter has an error, and is no longer taken
    for absent.
  - >-
    private_key_info, audit, compromise, retire_host - the successor and the predecessors of a declared key on a token are found even if
    ``keyops_audit_tokens`` does not list the token. So are both keys of an interrupted switch.
  - "retire_host - a key on a searched token for which no item has a PIN is kept and listed, and no longer fails the run."
  - "lost_key_info, recovery - a successor or predecessor that is on its token is no longer reported as lost."
