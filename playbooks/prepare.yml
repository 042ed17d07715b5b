# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Install on the hosts what the modules need, once: ansible-playbook -i inventory keyops.lifecycle.prepare
- name: Check that there is a host to prepare
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Fail when no host matches
      ansible.builtin.import_tasks: tasks/matching_hosts.yml

- name: Prepare the hosts
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Install the libraries
      ansible.builtin.include_role:
        name: keyops.lifecycle.prepare

    - name: Summarize
      ansible.builtin.debug:
        msg: >-
          {{ ansible_play_hosts | length }} of {{ ansible_play_hosts_all | length }} host(s) {{ 'would be' if ansible_check_mode else 'are' }}
          prepared. No key was changed.
      run_once: true
