# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Even a skipped task costs time and a line of output per host, so tasks that only some hosts need are in rest.yml.
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Provision
  block:
    - name: Process the keys
      ansible.builtin.import_tasks: keys.yml
      when: not (__keyops_prepares | bool)
  always:
    - name: Run the steps that require further tasks
      # For each import in that file, an older ansible-core evaluates this name again, without the host's results.
      ansible.builtin.include_tasks: >-
        {{ 'rest.yml' if __keyops_provisioned is undefined or lookup('ansible.builtin.vars', '__keyops_is_unfinished') | bool else 'services.yml' }}
      when: __keyops_is_unfinished | bool or __keyops_provisioned.services_outdated | default(false)

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
