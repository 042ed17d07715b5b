---
minor_changes:
  - >-
    archive, audit - if an unknown key has overwritten a declared, archived key, the run that archives the new key warns, and the audit reports the former key
    as KL064 (``low``). The warning and the finding show the ``request`` command that recovers the former key next to the new key. If you no longer need the
    former key, run ``provision`` once with ``lost: replace``.
  - >-
    recover, apply - a key that is recovered under the name of an old key (``KEY.ID``) gets its archived certificate in a separate file, and later runs
    no longer warn that no rotation has replaced it.
