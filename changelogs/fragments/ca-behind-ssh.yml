---
bugfixes:
  - >-
    compromise playbook - revoke on the CA's host also if the inventory sets no ``ansible_connection`` for it.
    The revocation ran on the controller, and failed.
