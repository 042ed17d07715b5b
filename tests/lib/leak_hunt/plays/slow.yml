---
- name: Generate keys, slowly enough to be killed
  hosts: host2
  gather_facts: false
  tasks:
    - name: Generate
      keyops.lifecycle.private_key:
        vault: "{{ keyops_vault }}"
        keys: "{{ leak_slow_keys }}"
