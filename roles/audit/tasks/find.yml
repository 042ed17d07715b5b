# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For the playbooks compromise and retire_host: the audit's search, with the directories and passphrases of the declared keys.
- name: Search the host
  keyops.lifecycle.private_key_info:
    keys: "{{ keyops_keys | keyops.lifecycle.key_options('private_key_info') }}"
    search: "{{ __keyops_audit_search | combine({'contents': true, 'near_keys': __keyops_near_keys}) }}"
    tokens: "{{ keyops_audit_tokens | map('dict2items') | map('rejectattr', 'key', 'eq', 'probe') | map('list') | map('items2dict') }}"
    volumes: "{{ {'devices': __keyops_devices, 'declared_as': 'keyops_disks'} if __keyops_devices else omit }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_devices: "{{ hostvars.localhost.__keyops_compromise.devices[inventory_hostname] | default([]) }}"
    # Unlike the option keys, this includes the items whose state is absent.
    __keyops_near_keys: >-
      {{ keyops_keys | map('dict2items') | map('selectattr', 'key', 'in', ['key', 'passphrase', 'rotation_dir']) | map('list') | map('items2dict') }}
  register: __keyops_searched
  ignore_unreachable: true
  failed_when: false  # the callers report a failed search for its host, and go on with the others
