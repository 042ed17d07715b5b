---
breaking_changes:
  - >-
    A result that is wrong now fails the run, so that a job's failure hook is called. A *problem* fails no task: the run does all its work, lists its
    problems after the recap, and exits with status 2. A *refusal* stops one step for one key, and fails its task. Follow the printed remedy, or add the
    printed entry to ``keyops_audit_accepted``, which every playbook now honours (``docs/reference/messages.md``).
  - >-
    ``keyops_audit_accepted`` is refused if it uses a host's facts or ``hostvars``, because a compromised host could then hide its own findings. Write the
    list in the inventory, with ``inventory_hostname`` where it needs the host's name.
