# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the remaining steps
  block:
    - name: Prepare the host, and process its keys
      ansible.builtin.include_tasks: prepared.yml
      when: __keyops_provisioned is skipped
  always:
    - name: Certify, and notify the services even if some certificates were refused
      block:
        - name: Ask the issuers
          block:
            # CAs come first. Every host starts with round 0, even if that is empty, so that all hosts take the rounds in the same order.
            - name: Obtain the certificates that require further tasks
              ansible.builtin.include_role:
                name: keyops.lifecycle.certify
                tasks_from: waiting.yml
              loop: "{{ range(__keyops_last_ca_round | int + 1) | list }}"
              loop_control:
                loop_var: __keyops_ca_round
              vars:
                keyops_certify_keys: "{{ __keyops_keys | keyops.lifecycle.waiting_keys(__keyops_waiting_rows) }}"
                __keyops_waiting_rows: "{{ __keyops_waiting | selectattr('round', 'eq', __keyops_ca_round) | list }}"
                __keyops_has_next_round: "{{ __keyops_ca_round < __keyops_last_ca_round | int }}"
                __keyops_updates_records: true
                __keyops_recorded_keys: "{{ __keyops_wanted | keyops.lifecycle.key_options('key_archive') if keyops_recovery_groups else [] }}"
              when: __keyops_waiting | length > 0
          always:
            - name: Run the steps for staged keys, missing CAs and failures
              ansible.builtin.include_tasks: after_issuers.yml
              when: __keyops_provisioned.staged is defined or __keyops_provisioned.unchecked_cas is defined or __keyops_provisioned is failed
      always:
        - name: Update the services
          ansible.builtin.import_tasks: services.yml

- name: Fail where a key is lost
  keyops.lifecycle._fail:
    failures: "{{ [__keyops_provisioned] }}"
  when: __keyops_has_lost | bool
