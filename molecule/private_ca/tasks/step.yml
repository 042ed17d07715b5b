---
- name: Run the playbook
  ansible.builtin.import_tasks: run.yml

- name: Check the handshakes
  ansible.builtin.import_tasks: handshakes.yml

- name: Verify with GnuTLS and Java
  ansible.builtin.import_tasks: other_verifiers.yml
