---
breaking_changes:
  - >-
    Upgrade all controllers of a fleet together, including CI jobs and execution environments. Three kinds of state files are now always written in
    their newest format, so that each has one form: ``served/`` and ``replaced/`` in a host's state directory, and ``revoked/`` in a CA's records. A
    controller before 1.7.0 may report such a file as damaged. Upgrade that controller, and do not remove the file. Existing files are still read.
  - >-
    people - a joint letter, and the run that writes it, no longer have instructions for a ``keyops-agent`` before 1.5.0, which refuses that letter.
    Send such an agent the current ``keyops-agent``. They keep their keys, and the single letters are still in ``letters/outbox/``.
