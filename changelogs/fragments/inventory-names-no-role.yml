---
breaking_changes:
  - >-
    The inventory's line ``keyops_keys__ROLE: {role: ROLE}`` is removed, with the remedy action ``run_role``. It read a role's variables from outside the
    play, and wherever it read other values than the play, keys leaked or expired. A leftover line is a wrong value: its host fails at the end of each
    playbook, after the host's other lists have been processed, except their items with ``match``. Take one of two steps; neither changes a key or a
    certificate. Either delete the line, and let the role pass its own list to ``keyops.lifecycle.apply`` in place of ``provision``. You must then schedule
    your own play, because ``rotate`` does not renew those keys. Or replace the line with the role's items, as ``keyops_keys__ROLE: [...]``, move the
    variables that they use into the inventory, and let the role call ``keyops.lifecycle.apply`` with ``keyops_keys: "{{ keyops_keys__ROLE }}"``. Your
    scheduled jobs then renew the keys as before, and ``compromise`` replaces one in a single run. If the role sets ``keyops_issuer`` or
    ``keyops_key_owner`` in its ``vars/``, give the moved items the options ``issuer`` and ``key_owner``. See docs/how-to/own-role.md.
