# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# All three in one task: most hosts have everything, and are called once.
- name: Provision the keys
  when: keyops_keys | length > 0
  vars:
    __keyops_wanted: "{{ keyops_keys | rejectattr('key', 'in', dict.fromkeys(__keyops_delivered_keys | default([]))) }}"
  block:
    - name: Generate the missing keys, archive the nonsigning ones, and make certificate requests
      keyops.lifecycle.provisioned_keys:
        generate: "{{ __keyops_wanted | keyops.lifecycle.key_options('private_key', keyops_issuer) }}"
        archive: "{{ __keyops_wanted | keyops.lifecycle.key_options('key_archive') if keyops_recovery_groups else [] }}"
        request: "{{ __keyops_wanted | keyops.lifecycle.key_options('csr') }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        on_refusal: "{{ keyops_on_refusal }}"
        vault: "{{ keyops_vault | default(omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_provisioned
      failed_when: __keyops_provisioned is failed and __keyops_provisioned.error_class | default('') != 'KeyLost'
  always:
    - name: Keep what became of the keys, and of their archives
      ansible.builtin.set_fact:
        __keyops_generated: "{{ __keyops_provisioned.generated | default(__keyops_provisioned) }}"
        __keyops_archived: "{{ __keyops_provisioned.archived | default({'changed': false, 'skipped': true}) }}"
      # The recap ignores the changes of a failed task.
      changed_when: __keyops_provisioned is failed and __keyops_provisioned is changed
