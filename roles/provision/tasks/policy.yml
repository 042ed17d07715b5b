# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Check before any key is generated, because csr would notice only keys that need a certificate.
- name: Fail if the policy requires archiving a key that would not be archived
  ansible.builtin.assert:
    that: __keyops_unarchived | length == 0
    fail_msg: >-
      The policy requires archiving these keys (rule archive: required of their usage), but they would not be archived:
      {{ __keyops_unarchived | map(attribute='key') | join(', ') }}.
      Set keyops_recovery_groups and remove archive: false from these keys in keyops_keys, or change the policy.
    quiet: true
  when: keyops_policy is defined
