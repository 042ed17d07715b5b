---
# Tasks for the hosts that must serve: sets served_key to the ID of the one key that they all present.
- name: Connect to nginx, and list the token's keys
  ansible.builtin.command:
    argv: "{{ ['bash', playbook_dir ~ '/client.sh', cluster_folder] + item }}"
  loop:
    - [served, "{{ hostvars[machine].ansible_host }}"]
    - [stored]
  environment:
    PIN: "{{ ops_pin }}"
  delegate_to: localhost
  # Each login rewrites a file of the SoftHSM token.
  throttle: 1
  register: observed
  changed_when: false
  vars:
    ansible_become: false

- name: Remember the key
  ansible.builtin.set_fact:
    served_key: "{{ observed.results[0].stdout }}"

- name: All hosts must serve one key, and the token must have no other
  ansible.builtin.assert:
    that:
      - ansible_play_hosts_all | map('extract', hostvars, 'served_key') | unique | length == 1
      - observed.results[1].stdout_lines == ['www']
    fail_msg: "{{ observed.results | map(attribute='stdout') }}"
    quiet: true
