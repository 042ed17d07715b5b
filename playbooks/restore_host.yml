# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restore every key that was archived from a rebuilt host:
#   ansible-playbook -i inventory keyops.lifecycle.restore_host -e keyops_host=mail1
# The first run requests the keys, and shows what to tell the agents. When they have approved, the same command restores the keys,
# with the modes, owners and certificates from keyops_keys. An interrupted run can be repeated.
# Signing keys are never archived: run keyops.lifecycle.apply afterwards to generate new ones.
- name: Require a known host in keyops_host
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: host

- name: Restore a host's keys
  hosts: "{{ keyops_host | default('localhost') | keyops.lifecycle._host_pattern }}"
  gather_facts: false
  vars:
    keyops_reason: the host was rebuilt
  tasks:
    - name: Require keyops_vault
      ansible.builtin.assert:
        that: query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
        fail_msg: Set keyops_vault, with a credential that may request and restore keys.
        quiet: true

    - name: Run the roles, and summarize even after a failure
      block:
        - name: Install what the modules need
          ansible.builtin.include_role:
            name: keyops.lifecycle.prepare

        - name: Request or restore the keys
          ansible.builtin.include_role:
            name: keyops.lifecycle.recovery

        - name: Fail for a host that the vault does not know
          keyops.lifecycle._fail:
            failures:
              - msg: "{{ __keyops_known.unknown_host }}"
          when: __keyops_known.unknown_host is not none
      always:
        - name: Summarize by key
          keyops.lifecycle._finish_run:
            steps: [request, recover]
          run_once: true
