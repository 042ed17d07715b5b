# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Find the host's lost keys
  keyops.lifecycle.lost_key_info:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    places: "{{ keyops_request_places | default(omit) }}"
    keys: "{{ __keyops_keys | keyops.lifecycle._usable_keys('lost_key_info') }}"
    former_host: "{{ keyops_former_host | default(omit, true) }}"
    key_owner: "{{ keyops_key_owner }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_known

- name: Show the state of each key
  keyops.lifecycle._report:
    msg: >-
      {{ __keyops_known.results | map(attribute='text') | list + __keyops_known.omitted_disks + __keyops_known['_unlisted_advice']
         or [__keyops_known.unknown_host or 'No archived key belongs on this host.'] }}
