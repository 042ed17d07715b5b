# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Forget the results of an earlier use of this role
  ansible.builtin.set_fact:
    __keyops_requests_by_owner: []
    __keyops_recoveries_by_owner: []

# The first run requests the keys, and a later run restores them. A killed run leaves the recovery request open, and the next run continues
# with it.
- name: Find the host's lost keys
  ansible.builtin.import_tasks: look.yml

# Other users may traverse them, because services own files in them. The vault has these paths too, so none is mistyped. A team's play creates its own.
- name: Recreate the key directories
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    mode: u+rwx
  # One directory must not block the keys of the others. The request and the recovery name each key that cannot be written.
  failed_when: false
  loop: "{{ __keyops_known.lost | selectattr('named') | map(attribute='key') | select('match', '/') | map('dirname') | unique }}"

- name: Request all lost keys
  ansible.builtin.include_tasks: request.yml
  vars:
    __keyops_skips_requested: true
  when: __keyops_known.lost | rejectattr('request_id') | list | length > 0

- name: Restore the keys
  ansible.builtin.include_tasks: "{{ 'recover_owner.yml' if __keyops_known.open_request_ids | length > 1 else 'recover.yml' }}"
  loop: "{{ __keyops_known.open_request_ids }}"
  loop_control:
    loop_var: __keyops_open_request_id
  vars:
    keyops_request_id: "{{ __keyops_open_request_id }}"

- name: Fail if the keys of some owners were not restored
  keyops.lifecycle._fail:
    failures: "{{ __keyops_owner_failures }}"
  when: __keyops_known.open_request_ids | length > 1 and __keyops_owner_failures | length > 0

- name: Fail if an archived key cannot be restored
  keyops.lifecycle._fail:
    failures:
      - msg: "{{ __keyops_known.restore_problem }}"
  when: __keyops_known.restore_problem is not none

- name: Fail if a list or an item cannot be read
  keyops.lifecycle._fail:
    failures: "{{ __keyops_left_out }}"
  when: __keyops_left_out != []

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
