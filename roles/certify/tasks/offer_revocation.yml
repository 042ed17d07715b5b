# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Each revoke_KIND.yml takes __keyops_revocation and registers __keyops_revocation_result.
- name: Revoke at one issuer
  ignore_unreachable: true  # the host of a CA; its certificates count as failed
  block:
    - name: Ask the issuer to revoke
      keyops.lifecycle.issuer_revocation:
        issuer: "{{ __keyops_revocation.issuer }}"
        certificates: "{{ __keyops_revocation.certificates }}"
        reason: "{{ __keyops_revocation.reason | default('cessationOfOperation') }}"
        vault: "{{ __keyops_revocation_vault if __keyops_revocation_vault is defined else lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
      register: __keyops_revocation_result
      failed_when: __keyops_revocation_result is failed and __keyops_revocation_result.waiting is undefined

    - name: Run the tasks that the issuer requires
      ansible.builtin.include_tasks: revoke_{{ __keyops_revocation_result.waiting }}.yml
      when: __keyops_revocation_result.waiting is defined
  rescue:
    - name: Record the failure, and continue with the other issuers
      ansible.builtin.set_fact:
        __keyops_revocation_result:
          msg: "{{ ansible_failed_result.msg | default('the task failed; see its output') }}"
          results: "{{ ansible_failed_result.results | default([]) }}"
          crl: "{{ ansible_failed_result.crl | default('') }}"
      # The recap ignores the changes of a failed task.
      changed_when: ansible_failed_result.changed | default(false) | bool

- name: Note the issuer's result
  ansible.builtin.set_fact:
    __keyops_revocation_attempts: "{{ __keyops_attempts_so_far }}"
    __keyops_revoked: "{{ __keyops_attempts_so_far | keyops.lifecycle.merged_revocations }}"
  vars:
    __keyops_attempts_so_far: >-
      {{ (__keyops_revocation_attempts if __keyops_revocation_number > 0 else [])
         + [{'certificates': __keyops_revocation.certificates, 'result': __keyops_revocation_result}] }}
