# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Each issuer in the inventory revokes those certificates in __keyops_to_revoke that it has issued.
- name: Revoke the certificates
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
    tasks_from: revoke.yml
  vars:
    __keyops_revocations: >-
      {{ ['issuer'] | product(__keyops_all_issuers) | batch(1) | map('items2dict', 0, 1)
         | map('combine', {'certificates': __keyops_to_revoke, 'reason': __keyops_revocation_reason}) | list }}
  when: __keyops_to_revoke | length > 0
