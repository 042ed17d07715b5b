---
- name: Use the keys once more
  ansible.builtin.import_playbook: begin.yml

- name: Rotate
  ansible.builtin.import_playbook: keyops.lifecycle.rotate
  vars:
    keyops_hosts: servers
    keyops_issuer: "{{ rotation_issuer | default({}) }}"

- name: See what was rotated
  hosts: rotated
  gather_facts: false
  tasks:
    - name: Both keys must have been due, and for the reason that was given
      ansible.builtin.assert:
        that:
          - keyops_rotation.results | map(attribute='state') == ['due', 'due']
          - keyops_rotation.results | map(attribute='reasons') | flatten | unique == ['it was generated before ' ~ keyops_rotate_before]
          - keyops_rotation.switched == keyops_rotation.results | map(attribute='key')
          - keyops_rotation is changed
        fail_msg: "{{ keyops_rotation | to_nice_yaml }}"
        quiet: true

    - name: Look at the host's files
      ansible.builtin.include_tasks: ../../shared/snapshot.yml
      vars:
        snapshot_name: rotated_once

- name: Rotate once more
  ansible.builtin.import_playbook: keyops.lifecycle.rotate
  vars:
    keyops_hosts: servers
    keyops_issuer: "{{ rotation_issuer | default({}) }}"

- name: See that nothing was left to do
  hosts: servers
  gather_facts: false
  tasks:
    - name: The same order must find no key that is due, and on the other hosts never one
      ansible.builtin.assert:
        that:
          - keyops_rotation is not changed
          - keyops_rotation.results | map(attribute='state') | unique == ['current']
          - keyops_rotation.outcomes == {}
        fail_msg: "{{ keyops_rotation | to_nice_yaml }}"
        quiet: true

    - name: Compare the files
      when: inventory_hostname in groups['rotated']
      block:
        - name: Look at the host's files
          ansible.builtin.include_tasks: ../../shared/snapshot.yml
          vars:
            snapshot_name: rotated_twice

        - name: None may have changed
          ansible.builtin.assert:
            that: rotated_once == rotated_twice
            fail_msg: "{{ {'once': rotated_once, 'twice': rotated_twice} | to_nice_yaml }}"
            quiet: true
