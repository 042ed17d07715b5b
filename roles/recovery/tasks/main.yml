# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

# The first run requests the keys, and a later run restores them. A killed run leaves the recovery request open, and the next run continues
# with it.
- name: Find the host's lost keys
  ansible.builtin.import_tasks: look.yml

# Other users may traverse them, because services own files in them. The vault has these paths too, so none is mistyped.
- name: Recreate the key directories
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    mode: u+rwx
  loop: "{{ __keyops_known.lost | map(attribute='key') | reject('search', '(?i)^pkcs11:') | map('dirname') | unique }}"

- name: Request all lost keys
  ansible.builtin.include_tasks: request.yml
  when:
    - __keyops_known.lost | length > 0
    - __keyops_known.open_request_id is none

- name: Restore the keys
  ansible.builtin.include_tasks: recover.yml
  vars:
    keyops_request_id: "{{ __keyops_known.open_request_id }}"
  when: __keyops_known.open_request_id is not none

- name: Fail if an archived key cannot be restored
  ansible.builtin.fail:
    msg: "{{ __keyops_known.restore_problem }}"
  when: __keyops_known.restore_problem is not none

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
