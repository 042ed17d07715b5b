# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Rotate the keys below the CAs on hosts
  ansible.builtin.include_tasks: below_cas.yml
  when: __keyops_waits_for_cas | bool

- name: Switch the keys on shared HSMs
  ansible.builtin.include_tasks: shared.yml
  when: __keyops_needs_pass | bool and not __keyops_in_batches | default(false) | bool  # with batches, the closing play does that

- name: Update the roots, CRLs and cards
  ansible.builtin.include_tasks: distribute.yml
  when: keyops_rotation.has_trust_files is defined or keyops_exports | length > 0

- name: Fail for the keys that have a problem
  keyops.lifecycle._fail:
    failures: "{{ __keyops_problems }}"
  when: __keyops_problems | length > 0
