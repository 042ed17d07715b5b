# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Replace the keys
  block:
    # The role considers only the keys in __keyops_stolen, and removes those that are recoverable once they are replaced.
    - name: Rotate them
      ansible.builtin.import_role:
        name: keyops.lifecycle.rotate
        tasks_from: keys.yml  # the playbook checks the inventory itself
        rolespec_validate: false  # the module validates the variables that it uses
      vars:
        keyops_rotate_only: []
        keyops_rotate_key_ids: []
  rescue:
    - name: Record the failure for the report
      ansible.builtin.set_fact:
        __keyops_failure: "{{ ansible_failed_result.msg | default('see above') }}"

# Also in check mode, because a skipped task would replace the result of the first search.
- name: Search again
  ansible.builtin.import_role:
    name: keyops.lifecycle.audit
    tasks_from: find.yml
