# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Obtain the missing certificates
  keyops.lifecycle._certify:
    resumes: "{{ __keyops_routine | default('') == 'certify' }}"
    inputs:
      keys: "{{ keyops_certify_keys }}"
      issuer: "{{ keyops_issuer }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_certified
