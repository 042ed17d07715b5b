---
minor_changes:
  - >-
    status, audit, agents - with OpenBao 2.7 or later, these playbooks ask the server once for the state of all objects, and keep unchanged public
    objects in the controller's state directory. Their number of requests then hardly grows with the history of the vault. For this, run the playbook
    ``vault`` again. It lets each duty scan the prefixes that it may list, and the auditor also ``places/``. With the former policies, and with other
    servers, the playbooks work as before.
