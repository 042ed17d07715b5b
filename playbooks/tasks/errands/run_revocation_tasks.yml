# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The user's tasks that revoke. They have the CA's credentials, and the play's host may be compromised or gone.
- name: Read the errand
  ansible.builtin.set_fact:  # a fact, so that it stays the same within a role that those tasks include
    __keyops_revoking: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).own[__keyops_errand.index] }}"

# No connection is set here, because a task that the user delegates to the CA's host would inherit it.
- name: Revoke with your tasks, and continue with the other certificates if they fail
  delegate_to: localhost
  become: false
  # If the play ignored a task's failure, the certificate would count as revoked.
  ignore_errors: false
  ignore_unreachable: false
  block:
    - name: Run your tasks that revoke
      ansible.builtin.include_tasks: "{{ __keyops_revoking.path | keyops.lifecycle.controller_path }}"
      vars:
        keyops_to_revoke: "{{ __keyops_revoking.to_revoke }}"

    - name: Record the revocation
      keyops.lifecycle._run_errand:
        routine: "{{ __keyops_routine }}"
        number: "{{ __keyops_revoking.number }}"
        issuer: "{{ __keyops_items[__keyops_revoking.position].issuer | default(keyops_issuer, true) }}"
        vault: "{{ __keyops_revocation_vault | default(omit) }}"
      vars:
        ansible_connection: local
        ansible_become: false
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_errand_failure.yml
