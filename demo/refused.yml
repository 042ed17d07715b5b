# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Try to archive a key that signs
  hosts: web1
  gather_facts: false
  tasks:
    - name: Archive the TLS key, mislabelled as an encryption key
      keyops.lifecycle.key_archive:
        vault: "{{ keyops_vault }}"
        key_owner: "{{ inventory_hostname }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        state_dir: "{{ keyops_state_dir }}"
        keys:
          - key: "{{ host_dir }}/www.key"
            usage: key_agreement
            accept_declared_usage: true
      register: attempt
      ignore_errors: true

    - name: Check that it was refused
      ansible.builtin.assert:
        that: attempt is failed and 'Refused' in attempt.error_class
        quiet: true

    - name: Show the reason
      ansible.builtin.debug:
        msg: ["{{ attempt.error_class }}: {{ attempt.msg }}"]
