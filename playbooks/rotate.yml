# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Rotate the keys that are due (docs/reference/apply.md): ansible-playbook -i inventory keyops.lifecycle.rotate [--check --diff]
#   all keys older than a time:     -e keyops_rotate_before=2026-11-22T12:00:00Z
#   one of them:                    the same and -e keyops_rotate_only=/etc/keyops/mail.key
#   new certificates, same keys:    -e keyops_renew_before=2026-11-22T12:00:00Z
#   a key that an audit named:      -e '{"keyops_rotate_key_ids": ["3b0c44..."]}'
#   one host after the other:       -e keyops_serial=1
- name: Require a host to work on
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_result_of: rotate
    __keyops_runs_on: hosts
    __keyops_owes_verdict: true
    __keyops_required: [keyops_keys]
    __keyops_plans_batches: "{{ __keyops_scheduled is defined and keyops_serial is undefined }}"

- name: Rotate keys
  hosts: "{{ lookup('keyops.lifecycle._batches').hosts | default(keyops_hosts) | default('all:!localhost') }}"
  serial: "{{ lookup('keyops.lifecycle._batches').serial | default(keyops_serial) | default(0) }}"
  strategy: >-
    {{ 'ansible.builtin.linear' if keyops_serial is defined or __keyops_scheduled is defined
       else lookup('ansible.builtin.config', 'DEFAULT_STRATEGY') }}
  gather_facts: false
  vars:
    __keyops_role: rotate
  tasks:
    - name: Run the role
      ansible.builtin.import_tasks: >-
        tasks/{{ 'batch' if keyops_serial is defined else 'scheduled_batch' if __keyops_scheduled is defined else 'without_batches' }}.yml

- name: Finish
  hosts: "{{ lookup('keyops.lifecycle._batches').closing_hosts | default(keyops_hosts) | default('all:!localhost') }}"
  strategy: ansible.builtin.linear
  gather_facts: false
  vars:
    __keyops_role: rotate
    __keyops_main_play: Rotate keys
  tasks:
    - name: Report on the batches, or on a play that has ended early
      ansible.builtin.import_tasks: >-
        tasks/{{ 'after_batches' if keyops_serial is defined else 'after_scheduled_batches' if __keyops_scheduled is defined else 'after_early_end' }}.yml
