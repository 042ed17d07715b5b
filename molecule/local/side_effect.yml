---
- name: Issue certificates
  ansible.builtin.import_playbook: ../shared/certify.yml

- name: Archive what the certificates change
  ansible.builtin.import_playbook: keyops.lifecycle.archive

- name: See that the certificates were archived
  ansible.builtin.import_playbook: ../shared/certified.yml

- name: Try what must be refused
  ansible.builtin.import_playbook: refusals.yml

- name: Encrypt
  ansible.builtin.import_playbook: ../shared/encrypt.yml

- name: Lose keys
  hosts: story
  gather_facts: false
  tasks:
    - name: Lose every archived key, and all receipts
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      loop: "{{ [keyops_state_dir] + keyops_keys | keyops.lifecycle.key_options('key_archive') | map(attribute='key') }}"

- name: Let the schedule meet the loss, and ask as it says
  ansible.builtin.import_playbook: lost.yml

- name: Recover
  ansible.builtin.import_playbook: ../shared/recover.yml

- name: See that the agents approved what the printed command asked for
  hosts: story
  gather_facts: false
  tasks:
    - name: It must be the same request
      ansible.builtin.assert:
        that: keyops_request.request_id in asked.stdout
        quiet: true
