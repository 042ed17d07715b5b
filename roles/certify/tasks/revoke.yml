# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Takes __keyops_revocations, a list of {issuer, certificates, reason}. Sets __keyops_revoked, one row for each distinct
# certificate: {digest, state, changed, problem}. An issuer's failure is in the rows and does not fail the play.
# Without any certificate, it sets nothing.
# A CA compares its records with __keyops_revocation_vault, or else with keyops_vault.
# Loop over indexes: Ansible passes the items of a loop to callbacks, and an issuer may have a passphrase.
- name: Request revocation from each issuer
  ansible.builtin.include_tasks: offer_revocation.yml
  loop: "{{ range(__keyops_revocations | selectattr('certificates') | length) | list }}"
  loop_control:
    loop_var: __keyops_revocation_number
  vars:
    __keyops_revocation: "{{ (__keyops_revocations | selectattr('certificates'))[__keyops_revocation_number] }}"
