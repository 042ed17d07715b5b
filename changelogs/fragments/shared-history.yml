---
bugfixes:
  - >-
    retire_host playbook, private_key - a key on a shared HSM and its old keys stay while another host declares the
    label with the same ``shared_hsm``. They used to be destroyed if that host was not provisioned yet, or had joined
    after a rotation.
  - >-
    provision, archive, rotate and audit roles - a host that joins a shared HSM after a rotation keeps the label's old
    keys archived, and takes part in their retention.
