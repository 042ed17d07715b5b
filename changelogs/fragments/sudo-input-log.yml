---
breaking_changes:
  - >-
    If sudo logs its input on a host that has PINs or passphrases, ``prepare`` and every run that sends one there fail at
    their end (``sudo-logs-secrets``), because that log records them. Add the printed line to sudoers. If
    ``/var/log/sudo-io`` or your log server has earlier runs, change those secrets.
