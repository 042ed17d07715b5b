---
minor_changes:
  - >-
    archive, audit - if an unknown key has overwritten a declared, archived key, the run that archives the new key warns, and the audit reports the former key
    as KL064 (``low``). The warning and the finding show the ``request`` command that recovers the former key next to the new key. If you no longer need the
    former key, run ``provision`` once with ``lost: replace``.
bugfixes:
  - >-
    recover - a key that was recovered under the name of an old key (``KEY.ID``) lacked its certificate, without which some applications cannot decrypt. The
    archived certificate is now written to a separate file, and later runs no longer warn that no rotation has replaced the key.
