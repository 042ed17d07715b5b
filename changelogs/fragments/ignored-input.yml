---
breaking_changes:
  - >-
    Input that would be ignored now fails the run at its end, where it was a warning: an unknown ``keyops_`` variable, a variable next to a wrapper
    playbook, a list of keys that another hides or that a role does not pass, and a selected key that no call of ``apply`` has. A host with an unknown
    variable gets no first key, so a misspelt policy or recovery group no longer leaves a forbidden or unarchived key. An unknown name with ``-e`` stops a
    run by hand before any work, except ``compromise``. Before you upgrade, correct what these warnings name, and give your own variables another prefix.
bugfixes:
  - >-
    keyops_strict - A mistake stops only the hosts that have it, so the other hosts' certificates are renewed. It no longer stops ``compromise``. Set the
    variable only for ``validate``.
