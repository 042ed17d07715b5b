# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Check that the inventory's vault can be read with the current credential. Nothing is changed:
#   ansible-playbook -i inventory keyops.lifecycle.check_vault
# keyops_duty selects one of keyops_vault.logins; the default is archiver.
# If it is set, the login must also have every right of that duty's policy.
# The role schedule uses it to test each job.
- name: Require any host within the limit
  ansible.builtin.import_playbook: imports/any_host.yml

- name: Check access to the vault
  hosts: all:localhost
  gather_facts: false
  vars_files: [vars/inventory_dir.yml]
  vars:
    __keyops_hosts_with_vault: "{{ groups['all'] | map('extract', hostvars) | select('contains', 'keyops_vault') | map(attribute='inventory_hostname') }}"
    __keyops_has_vault: "{{ query('ansible.builtin.varnames', '^keyops_vault$') | length > 0 or __keyops_hosts_with_vault | length > 0 }}"
    __keyops_duty: "{{ keyops_duty | default('archiver', true) }}"
  tasks:
    - name: Warn of ignored variables next to the importing playbook
      keyops.lifecycle._check_wrapper:
      run_once: true

    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Test read access with a dummy key ID
      keyops.lifecycle.key_archive_info:
        vault: "{{ lookup('keyops.lifecycle.vault', __keyops_duty, hosts=__keyops_hosts_with_vault[:1]) }}"
        keys:
          - key_id: "{{ '0' * 64 }}"
      run_once: true
      when: __keyops_has_vault | bool

    - name: Compare the credential's rights with the duty's policy
      keyops.lifecycle._check_duty:
        vault: "{{ lookup('keyops.lifecycle.vault', __keyops_duty, hosts=__keyops_hosts_with_vault[:1]) }}"
        duty: "{{ __keyops_duty }}"
      run_once: true
      when:
        - __keyops_has_vault | bool
        - keyops_duty | default('', true) | length > 0
        - __keyops_job is not defined  # the role schedule only guesses the duty of a user's playbook

    - name: Find what a scheduled job cannot read
      keyops.lifecycle._check_job:
        playbook: "{{ __keyops_job.playbook }}"
        report: "{{ __keyops_job.report }}"
      run_once: true
      when: __keyops_job is defined  # only in the test of the role schedule

    - name: Show the result
      keyops.lifecycle._report:
        msg: >-
          {{ 'The vault can be read with the credential that is set for the duty ' ~ __keyops_duty ~ '.' if __keyops_has_vault | bool
             else 'No host has keyops_vault, so nothing was checked.' }}
      run_once: true

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
