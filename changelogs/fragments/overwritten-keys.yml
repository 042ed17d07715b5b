---
minor_changes:
  - >-
    archive, audit - if an unknown key has overwritten a declared, archived key, the run that archives the new key warns, and the audit reports the
    former key as KL064 (``low``). Both print the ``request`` command that recovers the former key next to the new one. One run of ``provision`` with
    ``lost: replace`` gives the former key up.
