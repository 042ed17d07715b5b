# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Takes __keyops_revocations, a list of {issuer, certificates, reason}. Sets __keyops_revoked, one row for each distinct
# certificate: {digest, state, changed, problem}. An issuer's failure is in the rows and does not fail the play.
# Without any certificate, it sets nothing.
# A CA compares its records with __keyops_revocation_vault, or else with keyops_vault.
- name: Revoke
  when: __keyops_revocations | selectattr('certificates') | length > 0
  block:
    - name: Take the first step
      ansible.builtin.import_tasks: revoke_step.yml

    - name: Continue where errands remain
      vars:
        __keyops_routine: revoke
        __keyops_items: "{{ __keyops_revocations }}"
      block:
        - name: Ask the CAs that need tasks of their own
          ansible.builtin.include_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
          when: __keyops_revocation.waits is defined

    - name: Note the issuers' results
      ansible.builtin.set_fact:
        __keyops_revoked: "{{ __keyops_revocation.revoked }}"
