---
security_fixes:
  - >-
    Printed commands - a path or name with a Jinja expression was printed in ``-e`` as it was, so the controller
    evaluated it when the operator ran the command. A host could choose such a text if a play builds a key's path from
    that host's facts or files. Commands now mark the text as data. To find out whether it has happened, search your
    shell history and job logs for commands of ``keyops.lifecycle`` that contain ``{{`` or ``{%``.
