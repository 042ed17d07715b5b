---
bugfixes:
  - >-
    audit - every result in ``audit.sarif`` has a physical location, without which GitHub's code scanning rejects the
    whole file. A finding that is not about a file is at ``hosts/HOST`` or ``vault``.
