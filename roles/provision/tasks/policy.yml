# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Before anything is generated: csr would notice only keys that want a certificate.
- name: Refuse keys that the policy wants archived and that nobody archives
  ansible.builtin.assert:
    that: __keyops_unarchived | length == 0
    fail_msg: >-
      The policy wants these keys archived, and nobody would do it: {{ __keyops_unarchived | join(', ') }}. Give
      keyops_recovery_groups, and remove archive: false from these keys in keyops_keys; or let the policy allow it.
    quiet: true
  when: keyops_policy is defined
