# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Three "hosts" on this machine, each with its own directory and state.
# A fleet's inventory looks the same, with real hosts.
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    # These "hosts" are this machine: without it, Ansible's own modules would leave files in the home directory.
    ansible_remote_tmp: "{{ demo_folder }}/tmp"
    demo_folder: "{{ lookup('ansible.builtin.env', 'KEYOPS_DEMO') }}"
    demo_host_folder: "{{ demo_folder }}/hosts/{{ inventory_hostname }}"
    keyops_strict: true                         # mistyped variables and keys that nobody archives are errors
    keyops_state_dir: "{{ demo_host_folder }}/state"
    keyops_vault:
      backend: sqlite
      path: "{{ demo_folder }}/vault/vault.db"
  children:
    fleet:
      hosts:
        mail1:
        files1:
        web1:
      vars:
        keyops_minimum_threshold: 2
        keyops_recovery_groups:
          - name: security-office
            threshold: 2
            agents:
              - "{{ lookup('ansible.builtin.file', demo_folder ~ '/agents/agent-1/agent.yml') | from_yaml }}"
              - "{{ lookup('ansible.builtin.file', demo_folder ~ '/agents/agent-2/agent.yml') | from_yaml }}"
              - "{{ lookup('ansible.builtin.file', demo_folder ~ '/agents/agent-3/agent.yml') | from_yaml }}"
