# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Require an absolute path for the keys
  ansible.builtin.assert:
    that: keyops_agent_dir is match('[/~$]')
    fail_msg: keyops_agent_dir is relative, so a run from another directory would not find your keys. Set it to an absolute path.
    quiet: true

- name: Generate the keys
  ansible.builtin.import_tasks: keys.yml

- name: Issue the certificates
  ansible.builtin.import_tasks: certificates.yml

- name: Write the public file for the officer
  ansible.builtin.import_tasks: hand_over.yml
  # In check mode, certificates that would be issued do not exist, so the file for the officer cannot be written.
  when: not (ansible_check_mode and (keyops_agent_certified is changed or __keyops_agent_post_quantum is changed))

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
