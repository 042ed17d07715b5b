---
- name: Enrol the agents
  ansible.builtin.import_playbook: ../shared/enrol_agents.yml

- name: Make a CA
  ansible.builtin.import_playbook: ../shared/make_ca.yml
