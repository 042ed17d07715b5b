# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Update the files of the services, and reload or restart those that lack their keys
  keyops.lifecycle._serve:
    resumes: "{{ __keyops_routine | default('') == 'serve' }}"
    inputs:
      keys: "{{ __keyops_keys }}"
      issuer: "{{ keyops_issuer }}"
      notifies: "{{ keyops_rotation_notify is defined }}"
      settling_time: "{{ keyops_settling_time | default(omit) }}"
      duty: "{{ __keyops_duty | default(omit) }}"
      distributes_after: "{{ __keyops_distributes_after | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_served
