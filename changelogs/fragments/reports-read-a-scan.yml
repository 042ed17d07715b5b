---
minor_changes:
  - >-
    status, audit, agents - with OpenBao 2.7 or later, these playbooks ask the server once for the state of all objects, and keep unchanged public
    objects in the controller's state directory. Their number of requests no longer grows with the history of the vault. Run the playbook ``vault``
    again to grant the capability ``scan`` that this needs. Without that capability, and with other servers, the playbooks work as before.
