# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Each agent normally runs "keyops-agent enrol NAME". That needs cryptography 48, and the demo also runs with older ones.
- name: Enrol three recovery agents, each with their own directory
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
        keyops_agent_dir: "{{ playbook_dir }}/people/{{ agent }}"
        keyops_state_dir: "{{ playbook_dir }}/people/{{ agent }}/state"
        keyops_agent_passphrase: "{{ lookup('ansible.builtin.file', playbook_dir ~ '/people/passphrase') }}"
      loop: [anna, ben, cleo]
      loop_control:
        loop_var: agent
