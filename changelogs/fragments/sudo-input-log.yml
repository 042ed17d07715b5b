---
breaking_changes:
  - >-
    prepare - if sudo logs its input on a host that has PINs or passphrases, the run fails at its end
    (``sudo-logs-secrets``), because that log records them. Add the printed line to sudoers. If ``/var/log/sudo-io`` or
    your log server has earlier runs, change those secrets.
