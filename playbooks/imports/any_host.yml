# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The part of check_hosts.yml that needs no task. A playbook imports this one instead if it does not run on localhost:
# a "when" on the user's import_playbook is evaluated for every task, and may use variables that localhost lacks.
- name: Check the limit
  hosts: localhost:all  # not a template, so that ansible_play_hosts_all is valid in the keyword below
  strategy: "{{ 'ansible.builtin.linear' if ansible_play_hosts_all else undef(hint=__keyops_no_host) }}"
  gather_facts: false
  vars:
    __keyops_no_host: The inventory is empty and --limit excludes localhost, so nothing was done. Run the playbook without --limit.
  tasks: []
