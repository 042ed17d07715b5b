---
breaking_changes:
  - >-
    The roles and playbooks display their reports, IDs and codes as plain lines. They therefore appear with ``display_ok_hosts=false`` too, and a
    command can be copied as it is. If a script searches the output for a line such as ``"Code: ...",``, remove the quotes and the comma from its
    pattern. With a JSON callback, the lines are still in the task's ``msg``. For ``validate``, that is now a list of lines too.
