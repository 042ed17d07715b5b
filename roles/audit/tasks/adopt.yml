# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Check the directory for the proposals
  ansible.builtin.import_tasks: folder.yml
  vars:
    __keyops_output_dirs:
      keyops_adopt_dir: "{{ keyops_adopt_dir }}"

- name: Search the host
  keyops.lifecycle.private_key_info:
    search: "{{ __keyops_audit_search | combine({'propose': true}) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_adopt_found

- name: Write keyops_keys on the controller
  keyops.lifecycle.key_adoption:
    found:
      proposals: "{{ __keyops_adopt_found.proposals }}"
      results: "{{ __keyops_adopt_found.results }}"
      searched: "{{ __keyops_adopt_found.searched }}"
      not_looked_at: "{{ __keyops_adopt_found.not_looked_at }}"
    adopt_dir: "{{ keyops_adopt_dir }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'auditor', default=omit) }}"
  register: __keyops_adopted

- name: Summarize
  keyops.lifecycle._report:
    msg: >-
      {{ ['%d key(s) adopted, %d commented out, %d location(s) not searched. %s %s' | format(
            __keyops_adopted.adopted | length, __keyops_adopted.not_adopted | length, __keyops_adopted.not_looked_at | length,
            'Check mode did not write' if ansible_check_mode else 'Review', __keyops_adopted.file)]
         + __keyops_adopted.to_review | map('regex_replace', '^', 'To do: ') | list
         + __keyops_adopted.not_adopted | map('regex_replace', '^', 'Commented out: ') | list
         + __keyops_adopted.not_looked_at | map('regex_replace', '^', 'Not searched: ') | list }}

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
