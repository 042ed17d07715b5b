# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Each issuer in the inventory revokes those certificates in __keyops_to_revoke that it has issued.
# The user's own CAs also get __keyops_to_confirm, because their records may have been lost since the vault noted those.
# The issuers are read only if there are certificates, because they may need secrets.
- name: Revoke the certificates
  ansible.builtin.import_role:
    name: keyops.lifecycle.certify
    tasks_from: revoke.yml
  vars:
    __keyops_revocation_vault: "{{ __keyops_officer_vault }}"
    __keyops_revocations: >-
      {{ __keyops_all_issuers
         | keyops.lifecycle.revocation_offers(__keyops_to_revoke, __keyops_to_confirm, __keyops_revocation_reason, __keyops_of_banned_keys | default([]))
         if (__keyops_to_revoke + __keyops_to_confirm) | length > 0 else [] }}
