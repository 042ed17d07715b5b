---
- name: Recover
  hosts: host2
  gather_facts: false
  tasks:
    - name: Short recovery
      keyops.lifecycle.key_recovery:
        vault: "{{ keyops_vault }}"
        request_id: "{{ leak_short_request_id }}"
        keys: "{{ leak_short_back }}"
        letters: true
