---
minor_changes:
  - "private_key_info - ``search.near_keys`` also searches the directories of these keys, with their passphrases."
  - "key_compromise - ``found_as`` reads each host's search from its registered variable."
  - "lost_key_info, recovery_request - ``selection`` returns the recovery requests to create, and ``pins_from`` supplies their PINs."
bugfixes:
  - "audit - a declared key on a token that is not attached is reported as not searched (KL027)."
  - >-
    private_key_info, compromise, retire_host - a declared key in a directory that the remote user cannot enter has an error, and is no longer taken
    for absent.
