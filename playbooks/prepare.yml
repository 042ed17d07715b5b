# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Install on the hosts what the modules need, once: ansible-playbook -i inventory keyops.lifecycle.prepare
- name: Require a host to work on
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: hosts

- name: Prepare the hosts
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Run the role, and summarize even after a failure
      block:
        - name: Install the libraries
          ansible.builtin.include_role:
            name: keyops.lifecycle.prepare
      rescue:
        - name: Keep the failure
          ansible.builtin.import_tasks: tasks/keep_failure.yml
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: []
            __keyops_summary_start:
              - "{{ ansible_play_hosts | length }} of {{ ansible_play_hosts_all | length }} host(s) {{ 'would be' if ansible_check_mode else 'are' }} prepared."
