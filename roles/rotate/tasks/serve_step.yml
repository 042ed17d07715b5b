# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Update ca_file and crl_file
  keyops.lifecycle._serve:
    resumes: "{{ __keyops_routine | default('') == 'serve' }}"
    inputs:
      keys: "{{ __keyops_keys }}"
      issuer: "{{ keyops_issuer }}"
      notifies: "{{ keyops_rotation_notify is defined }}"
      settling_time: "{{ keyops_settling_time | default(omit) }}"
      distributes_after: rotate
      outcomes: "{{ keyops_rotation.outcomes }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_served
