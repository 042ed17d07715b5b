# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Write the keys that hosts already have as keyops_keys, for review (docs/how-to/move-in.md):
#   ansible-playbook -i inventory keyops.lifecycle.adopt --become
- name: Check that there is a host to search
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Fail when no host matches
      ansible.builtin.import_tasks: tasks/matching_hosts.yml

- name: Adopt existing keys
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Search as the audit does, and write the proposals
      ansible.builtin.include_role:
        name: keyops.lifecycle.audit
        tasks_from: adopt.yml
