# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Enrol three recovery agents, each with their own directory and passphrase
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Enrol
      ansible.builtin.include_role:
        name: keyops.lifecycle.agent
      vars:
        keyops_agent: "{{ agent }}"
        keyops_agent_dir: "{{ demo_folder }}/agents/{{ agent }}"
        keyops_state_dir: "{{ demo_folder }}/agents/{{ agent }}/state"
        keyops_agent_passphrase: >-
          {{ lookup('ansible.builtin.file', demo_folder ~ '/agents/' ~ agent ~ '/passphrase') }}
      loop: [agent-1, agent-2, agent-3]
      loop_control:
        loop_var: agent
