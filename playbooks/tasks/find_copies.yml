# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Search as the audit does
  ansible.builtin.include_role:
    name: keyops.lifecycle.audit
    tasks_from: find.yml

# Certificates from an earlier search are kept: a rotation may have replaced their file.
- name: Keep the results for the compromised keys
  ansible.builtin.set_fact:
    __keyops_copies:
      msg: "{{ __keyops_searched.msg | default('') }}"
      failure: "{{ __keyops_failure | default('') }}"
      searched: "{{ __keyops_searched.searched | default(false) }}"
      not_looked_at: "{{ __keyops_searched.not_looked_at | default([]) }}"
      results: "{{ __keyops_searched.results | default([]) | selectattr('key_id', 'in', __keyops_stolen + [none]) | list }}"
      certificates: >-
        {{ __keyops_copies.certificates | default([])
           + __keyops_searched.certificates | default([]) | selectattr('key_id', 'in', __keyops_stolen) | list }}
