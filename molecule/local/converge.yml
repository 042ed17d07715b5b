---
- name: Remember what is there
  hosts: servers
  gather_facts: false
  tasks:
    - name: Look at the hosts' files
      ansible.builtin.include_tasks: ../shared/snapshot.yml
      vars:
        snapshot_name: before

- name: Provision and archive
  ansible.builtin.import_playbook: keyops.lifecycle.provision

- name: Compare
  ansible.builtin.import_playbook: ../shared/compare.yml
