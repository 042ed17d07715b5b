---
minor_changes:
  - playbooks - without ``keyops_serial``, an error gives one ``fatal:`` line, and the recap no longer counts the host as rescued.
    If one of Ansible's own tasks fails, the summary and ``keyops_result`` refer to that line instead of repeating it,
    and ``keyops_result`` has the class ``HostError``.
  - playbooks - the closing summary starts with totals and ends with the next step. It is plain text, so that its commands can be copied.
