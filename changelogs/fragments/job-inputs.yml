---
minor_changes:
  - Playbooks warn of ignored ``keyops_`` variables in ``group_vars`` and ``host_vars`` next to the playbook that imports them. With
    ``keyops_strict``, an ignored policy fails ``provision``.
  - A blank survey answer means "not set" for optional variables such as ``keyops_former_host``. Where a blank fails, the error names the variable.
  - If the inventory lacks a CA's host, as in a job slice, the error says so.
  - agents lookup - a relative directory is also found next to the inventory. Write ``'agents'`` without ``inventory_dir``, which fails in AWX.
