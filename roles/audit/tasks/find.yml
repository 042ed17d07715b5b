# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For the playbooks compromise and retire_host: the audit's search, with the directories and passphrases of the declared keys.
# compromise adds the files in which the vault expects a stolen key, and the key files of teams' own plays.
# retire_host adds those key files with their directories, and all files in which the vault last saw a key, in __keyops_of_plays.
- name: Search the host
  keyops.lifecycle.private_key_info:
    keys: "{{ __keyops_keys | keyops.lifecycle._usable_keys('private_key_info') }}"
    search: "{{ __keyops_audit_search | combine({'contents': true, 'near_keys': __keyops_near_keys, '_files': __keyops_expected}) }}"
    tokens: "{{ keyops_audit_tokens }}"
    volumes: >-
      {{ {'devices': __keyops_recorded[inventory_hostname] | default([]), 'declared_as': 'keyops_disks', 'crypttab': keyops_audit_crypttab}
         if __keyops_recorded else omit }}
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_recorded: "{{ hostvars.localhost.__keyops_compromise.volumes | default({}) }}"
    __keyops_near_keys: "{{ __keyops_keys + __keyops_of_plays.near_keys if __keyops_of_plays is defined else __keyops_keys }}"
    __keyops_expected: >-
      {{ __keyops_of_plays.files if __keyops_of_plays is defined
         else hostvars.localhost.__keyops_compromise['_files'][inventory_hostname] | default([]) }}
  register: __keyops_searched
  ignore_unreachable: true
  failed_when: false  # the callers report a failed search for its host, and go on with the others
