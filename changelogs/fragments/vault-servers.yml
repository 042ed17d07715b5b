---
minor_changes:
  - vault - ``backend=openbao`` supports HashiCorp Vault.
  - vault - on Linux, a SQLite vault on a network file system causes a warning.
  - vault playbook - it ends with a summary of the changed server settings.
bugfixes:
  - vault - OpenBao before 2.7 is accepted with a warning. With 2.5 and 2.6, the active node must be reachable.
  - vault - the system proxy settings of macOS are not read, because that crashed Ansible's workers. Set ``https_proxy`` instead.
  - vault_certificates, vault_settings - a permanent HTTP 500, such as a missing default issuer, is reported without waiting for the timeout.
  - vault_certificates - when a CSR is refused, the other certificates of the batch are returned, and the role ``certify`` installs them before it fails.
