# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# keyops_keys, also where its names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys }}"
# keyops_disks without evaluating its credentials. Tasks read only this variable.
__keyops_disks: "{{ lookup('keyops.lifecycle.declared_keys', disks=true) }}"
# The keys that were not delivered. If an item lacks the option key, the module gets the whole list, and refuses it.
__keyops_wanted: >-
  {{ __keyops_keys | rejectattr('key', 'in', dict.fromkeys(__keyops_delivered_keys))
     if __keyops_delivered_keys is defined and __keyops_keys | selectattr('key', 'undefined') | list == [] else __keyops_keys }}
__keyops_has_lost: "{{ __keyops_provisioned.error_class | default('') == 'KeyLost' }}"
__keyops_waiting: "{{ __keyops_provisioned.certified.waiting | default([]) }}"
__keyops_last_ca_round: "{{ ([0] + __keyops_waiting | map(attribute='round') | list) | max }}"
__keyops_has_items: "{{ __keyops_keys != [] or __keyops_disks != [] or keyops_tokens != [] }}"
# Whether the keys themselves need further tasks, and not only their services. For the lookup, see __keyops_prepares.
# A host with ca_file or crl_file counts too, so that it waits for the hosts of its CAs.
__keyops_is_unfinished: >-
  {{ (__keyops_provisioned is skipped and lookup('ansible.builtin.vars', '__keyops_has_items') | bool)
     or (__keyops_provisioned is failed and __keyops_provisioned is changed)
     or __keyops_provisioned.error_class | default('') == 'KeyLost' or __keyops_provisioned.certified.waiting | default([]) != []
     or __keyops_provisioned.unchecked_cas is defined or __keyops_provisioned.has_trust_files is defined }}
__keyops_delivers: "{{ keyops_exports | default([]) | length > 0 and keyops_remove_delivered | default(true) | bool }}"
# The keys that the policy requires to be archived, but that would not be archived. The modules report an empty policy file and invalid items.
__keyops_unarchived: >-
  {{ [] if keyops_policy | default(none) in [none, '']
     else __keyops_keys | default([], true) | selectattr('key', 'defined') | list
       | keyops.lifecycle.must_archive(keyops_policy, keyops_recovery_groups or []) }}
# Use the lookup, because Ansible evaluates every variable that an expression names, even in a branch that is not taken.
__keyops_prepares: >-
  {{ keyops_tokens != [] or __keyops_delivers | bool
     or (keyops_policy is defined and lookup('ansible.builtin.vars', '__keyops_unarchived') | length > 0) }}
