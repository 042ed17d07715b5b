---
- name: Generate, archive and certify the keys
  hosts: mail1
  gather_facts: false
  roles:
    - keyops.lifecycle.testing
    - keyops.lifecycle.provision
