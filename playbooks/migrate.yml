# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Move a vault with everything in it to another one, for example from a file to a cluster, or back:
#   ansible-playbook keyops.lifecycle.migrate -e @migrate.yml
# migrate.yml sets keyops_migrate_source and keyops_migrate_destination, each with the options of keyops_vault. Stop all
# plays, timers and agents that use the source first; then change keyops_vault everywhere. --check counts what would be
# copied. An interrupted run can be repeated.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Migrate a vault
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml]
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - keyops_migrate_source is defined
          - keyops_migrate_source is mapping
          - keyops_migrate_destination is defined
          - keyops_migrate_destination is mapping
        fail_msg: >-
          Set keyops_migrate_source and keyops_migrate_destination, each with the options of keyops_vault, such
          as {backend: sqlite, path: /srv/keyops/vault.db}.
        quiet: true

    - name: Copy and verify all objects, and continue the log in the destination
      keyops.lifecycle.vault_migration:
        source: "{{ keyops_migrate_source }}"
        destination: "{{ keyops_migrate_destination }}"
      register: __keyops_migration

    - name: Show what was copied
      keyops.lifecycle._report:
        msg: "{{ __keyops_lines.splitlines() }}"
      vars:
        __keyops_lines: |-
          prefix        objects   copied  destroyed
          {% for row in __keyops_migration.results %}
          {{ '%-12s %8d %8d %10d' % (row.prefix, row.objects, row.copied, row.destroyed) }}
          {% endfor %}
          The log ends with event {{ __keyops_migration.head.number }}, {{ __keyops_migration.head.digest }}

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
