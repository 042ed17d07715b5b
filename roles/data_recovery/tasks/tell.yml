# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Inspect the sealed directory
  keyops.lifecycle.data_recovery_info:
    folders:
      - folder: "{{ keyops_data_folder }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_data_sealed

- name: Show what was recovered
  keyops.lifecycle._report:
    msg:
      - "Sealed output: {{ keyops_data_folder }} ({{ folder.outputs }} files)"
      - "Decrypted:     {{ folder.sources | sum(attribute='decrypted') }} of {{ folder.sources | sum(attribute='items') }}; failed: {{ folder.failed }}"
      - "Read first:    {{ keyops_data_folder }}/overview.txt"
      - "Agents:        {{ folder['keys'] | map(attribute='agents') | flatten | unique | sort | join(', ') }}"
      - "Summary:       {{ folder.summary }} (SHA-256 of summary.json, as in the event log)"
  vars:
    folder: "{{ __keyops_data_sealed.results[0] }}"
  when: folder.sealed
