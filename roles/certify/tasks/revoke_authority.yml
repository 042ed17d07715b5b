# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Gets __keyops_revocation and registers __keyops_revocation_result. A failure is in its rows, and does not stop the play.
- name: Revoke on the CA's host
  ansible.builtin.include_tasks: revoke_at_ca.yml
  when: "'host' in __keyops_revocation.issuer.authority"

- name: Revoke on the controller, as the user who runs the play
  ansible.builtin.include_tasks: revoke_at_ca.yml
  vars:
    ansible_connection: local  # an inventory may list localhost without it
    ansible_become: false  # overrides the inventory's variable, which the keyword does not
  when: "'host' not in __keyops_revocation.issuer.authority"
