---
minor_changes:
  - "``apply`` observes a host once, plans each key once, and prints that plan in check mode. ``provision`` and ``rotate`` execute parts of the same plan."
breaking_changes:
  - >-
    The internal modules ``provisioned_keys`` and ``rotated_keys`` are replaced by ``applied_keys``. A task that called one of them should call the role
    ``apply``, ``provision`` or ``rotate``.
security_fixes:
  - >-
    The run of ``apply`` that replaced an age identity did not set ``keyops_age_recipients``, so a backup job kept encrypting to the old key, even a stolen
    one. Compare the recipients in your jobs' configuration with those that ``apply`` prints.
  - >-
    ``apply`` did not correct the mode, owner or group of a key whose successor waited for a certificate. Run ``apply --check --diff`` to find such keys.
bugfixes:
  - "``apply`` replaces a key, and ``--check`` predicts that, if one edit adds a CA on the controller, makes it the key's issuer and changes the key's names."
  - "After a change of the recovery group, ``apply`` also archives again the old keys of a key that it replaces, and a due key that it cannot replace."
  - "A key that the policy requires to be archived, and that would not be, stops no other key of ``provision`` or ``apply``."
