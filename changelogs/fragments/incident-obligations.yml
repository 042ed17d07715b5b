---
bugfixes:
  - >-
    compromise - the playbook succeeded while a declared ``crl_file`` still accepted the stolen key's certificate, for example when a task in
    ``keyops_rotation_notify`` ended the play. It now checks each ``crl_file`` after the update. If a file lacks the revocation, the playbook names the file
    in the saved report, and fails. For the keys of a person who has left, it only warns.
  - >-
    compromise - the playbook succeeded although the vault recorded a stolen key as in use on a host that was not searched, because it is outside
    ``keyops_hosts`` and has no ``keyops_keys``. It now fails and names the host. If a searched host no longer has a stolen key that the vault records there,
    the playbook warns, because the status goes on listing the key.
minor_changes:
  - >-
    retire_host, provision, rotate - the report of a retirement, and the refusal of a retired host, tell you to remove that host from the inventory.
  - >-
    retire_host - the playbook warns of each ``crl_file`` that lacks the revocations, and of each certificate that it leaves valid although the status lists
    it as unfinished.
