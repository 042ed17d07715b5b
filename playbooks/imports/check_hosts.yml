# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Ansible skips a play that has no hosts, and reports success. So a playbook imports this play first, and names in
# __keyops_runs_on the hosts that it needs. This play has a host under any --limit, runs each task once, and contacts no host.
- name: Check the hosts and the limit
  hosts: localhost:all  # not a template, so that ansible_play_hosts_all is valid in the keyword below
  # With an empty inventory, Ansible accepts a limit that matches nothing. No task can run then, but a keyword can fail.
  strategy: "{{ 'ansible.builtin.linear' if ansible_play_hosts_all else undef(hint=__keyops_no_host) }}"
  gather_facts: false
  vars:
    __keyops_no_host: The inventory is empty and --limit excludes localhost, so nothing was done. Run the playbook without --limit.
    ansible_connection: local
    ansible_become: false
    ansible_become_password: ""  # Ansible evaluates it even without become
  tasks:
    - name: Count the playbook as failed until it saves its result
      ansible.builtin.import_tasks: ../tasks/{{ 'start_result' if __keyops_result_of is defined else 'nothing' }}.yml

    - name: Check that there are hosts to work on
      keyops.lifecycle._require_hosts:
        runs_on: "{{ __keyops_runs_on }}"
        variables: "{{ __keyops_required | default([]) }}"
        needs_policy: "{{ __keyops_needs_policy | default(false) }}"
        result_of: "{{ __keyops_result_of | default(omit) }}"
        is_part: "{{ __keyops_sets_no_result | default(false) }}"
        owes_verdict: "{{ __keyops_owes_verdict | default(false) }}"
      run_once: true

    - name: Plan the batches of a scheduled job
      ansible.builtin.import_tasks: ../tasks/{{ 'plan_batches' if __keyops_plans_batches | default(false) | bool else 'nothing' }}.yml
