# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Become a recovery agent, on your own machine: ansible-playbook keyops.lifecycle.enrol -e keyops_agent=anna
# It generates your keys and certificates in ~/keyops/anna (keyops_agent_dir), and writes agent.yml for the officer.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Enrol a recovery agent
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml]
  vars:
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  vars_prompt:
    - name: keyops_agent_passphrase
      prompt: A new passphrase for your keys, or the PIN of your card
      private: true
      confirm: true
  tasks:
    - name: Check the required variables
      ansible.builtin.assert:
        that: keyops_agent is defined
        fail_msg: Give your name in the recovery group with -e keyops_agent=NAME.
        quiet: true

    # An agent who enrols again to get a new certificate must keep the same keys.
    - name: Use the card of an earlier enrolment
      ansible.builtin.include_vars: "{{ __keyops_noted_keys }}"
      when: keyops_agent_encryption_key is undefined and __keyops_noted_keys is file
      vars:
        __keyops_noted_keys: "{{ keyops_agent_dir | default(lookup('ansible.builtin.env', 'HOME') ~ '/keyops/' ~ keyops_agent) }}/places.yml"
      register: __keyops_earlier

    - name: Use the key files that have moved with the directory
      ansible.builtin.set_fact:
        "{{ item.key }}": "{{ __keyops_moved_key }}"  # noqa: var-naming[no-jinja]
      loop: "{{ __keyops_earlier.ansible_facts | default({}) | dict2items | selectattr('value', 'match', '/|[A-Za-z]:') | list }}"
      when: item.value is not exists and __keyops_moved_key is file
      vars:
        __keyops_moved_key: "{{ __keyops_earlier.ansible_included_var_files[0] | dirname }}/{{ item.value | win_basename }}"

    - name: Enrol
      ansible.builtin.include_role:
        name: keyops.lifecycle.agent
        public: true

    - name: List the certificates
      ansible.builtin.debug:
        msg: >-
          {% for row in keyops_agent_certified.results %}{{ row.path | basename }}:
          {{ 'kept' if not row.changed else 'would be issued' if ansible_check_mode else 'issued' }}{{ '.' if loop.last else '; ' }}{% endfor %}

    - name: Show what to send to the officer
      ansible.builtin.debug:
        msg: >-
          Send {{ keyops_agent_dir }}/agent.yml to the officer. It is public; confirm by telephone or in person that your agent ID is {{
          __keyops_enrolled_id }}. Keep the other files and your passphrase secret.
      when: not (ansible_check_mode and keyops_agent_certified is changed)
      vars:
        __keyops_enrolled_id: >-
          {{ (lookup('ansible.builtin.file', keyops_agent_dir ~ '/agent.yml') | from_yaml).encryption_certificate | keyops.lifecycle.key_id }}
