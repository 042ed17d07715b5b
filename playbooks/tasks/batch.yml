# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Run the role __keyops_role on one batch of keyops_serial. Ansible ends the run when all hosts of a batch fail, so a failure is only recorded
# here, and after_batches.yml fails the host. For the same reason, the collection's modules report an unreachable host as a failure.

# This check is not rescued. It covers the hosts of all batches.
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict | default(false) }}"
    only_if_strict: true
  run_once: true
  when: ansible_play_hosts[0] in ansible_play_batch

- name: Stop if a service did not come back
  ansible.builtin.include_tasks: stop_batches.yml
  run_once: true
  vars:
    # Each batch checks the one before it, so that no host's variables are read again and again.
    __keyops_unchecked: >-
      {{ ansible_play_hosts_all if ansible_play_hosts[0] in ansible_play_batch
         else hostvars.localhost.__keyops_last_batch | default(ansible_play_hosts_all) }}
    __keyops_down: >-
      {{ __keyops_unchecked | map('extract', hostvars) | selectattr('__keyops_service_down', 'defined') | selectattr('__keyops_service_down')
         | map(attribute='inventory_hostname') | list }}
  when: __keyops_down | length > 0

- name: Note the batch for the next one
  ansible.builtin.set_fact:
    __keyops_last_batch: "{{ ansible_play_batch }}"
  vars:
    ansible_become: false  # its settings may use variables that only the hosts have
  delegate_to: localhost
  delegate_facts: true
  run_once: true

- name: Run the role, and defer a failure
  vars:
    __keyops_in_batches: true
    __keyops_defers_shared_keys: true
  block:
    - name: Connect to the host
      keyops.lifecycle._require_reachable:
      vars:
        ansible_become: false
      check_mode: false
      when:
        - __keyops_role not in ['rotate', 'apply']  # they still have the CRLs of a host's CAs renewed, and then fail that host themselves
        - (lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys | default([])) != [] or keyops_tokens | default([]) != []

    - name: Run the role
      ansible.builtin.import_tasks: run_{{ __keyops_role }}.yml

    - name: Run the remaining handlers
      ansible.builtin.meta: flush_handlers

    - name: Record the success
      ansible.builtin.set_fact:
        __keyops_batch_succeeded: true
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_failure.yml

# Ansible counts some failures although they were rescued, such as that of a task file that cannot be loaded.
- name: Let the next batch start
  ansible.builtin.meta: clear_host_errors

# Otherwise a host whose errors were just cleared would continue where it had stopped.
- name: End the batch
  ansible.builtin.meta: end_batch
