---
- name: Enrol the agents
  hosts: agents
  gather_facts: false
  environment: "{{ own_environment | default({}) }}"
  roles: [keyops.lifecycle.agent]

- name: Make, archive and certify keys, and bring them into the token
  ansible.builtin.import_playbook: keyops.lifecycle.issue_cards
