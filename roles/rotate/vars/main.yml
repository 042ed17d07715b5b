# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_only: "{{ keyops_rotate_only.split(',') | select | list if keyops_rotate_only is string else keyops_rotate_only }}"
# The host's keys, with the options that the rotation modules accept.
__keyops_rotation_keys: >-
  {{ (keyops_keys if not keyops_rotate_only else keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_only)))
     | keyops.lifecycle.key_options('key_rotation', keyops_issuer) }}
# The successors, as items like those of keyops_keys: the same options, with the successor's location and CSR.
__keyops_successors: >-
  {{ keyops_keys | keyops.lifecycle.successor_keys(keyops_rotation.results | default([]), __keyops_rotation_keys) }}
__keyops_switching: "{{ keyops_rotation.results | default([]) | selectattr('state', 'in', ['due', 'waiting', 'ready', 'switched']) | length > 0 }}"
__keyops_has_services: "{{ keyops_keys | keyops.lifecycle.key_options('key_services', none, keyops_rotation_notify is defined) | length > 0 }}"
# The keys whose certificates are renewed. Without an issuer, the user's tasks that certify successors act as one.
__keyops_renewed_paths: "{{ keyops_rotation.results | default([]) | selectattr('state', 'eq', 'renew') | map(attribute='key') | list }}"
__keyops_renewed_keys: >-
  {{ [{'issuer': keyops_issuer or ({'tasks': keyops_rotation_certify} if keyops_rotation_certify is defined else {})}]
     | product(keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_renewed_paths)) | selectattr('request', 'defined'), [{'renew': true}])
     | map('combine') | selectattr('issuer') | list }}
# The work that this run cannot do.
__keyops_left_undone: >-
  {{ [keyops_rotation.lost | default('', true)] | select | list
     + keyops_rotation.results | default([]) | selectattr('state', 'eq', 'shared') | map(attribute='problem') | list
     + ([] if ansible_check_mode else keyops_rotation.results | default([])) | selectattr('state', 'eq', 'switched')
       | selectattr('reasons') | map(attribute='key')
       | product(['is due again, since this run only finished an earlier rotation. Run it once more']) | map('join', ' ') | list
     + __keyops_renewed_paths | difference(__keyops_renewed_keys | map(attribute='key'))
       | product(['must be renewed, but lacks request or issuer in keyops_keys. Set both, or replace its certificate yourself']) | map('join', ' ') | list }}
# The certificate that an ACME order replaces, by the path of the key and of its successor.
__keyops_renewal_ids: >-
  {{ keyops_rotation.results | default([]) | items2dict('key', 'renewal_id')
     | combine(keyops_rotation.results | default([]) | items2dict('next', 'renewal_id')) }}
__keyops_certifiable: >-
  {%- set items, ids = [], __keyops_renewal_ids -%}
  {%- for item in __keyops_successors + __keyops_renewed_keys -%}
  {%- set dummy = items.append(item | combine({'replaces': ids.get(item.key)})) -%}
  {%- endfor -%}
  {{ items }}
__keyops_retired: "{{ keyops_rotation.results | default([]) | map(attribute='old') | flatten | selectattr('retire') }}"
__keyops_has_work: >-
  {{ keyops_rotation.results | default([]) | rejectattr('state', 'eq', 'current') | length > 0 or __keyops_retired | length > 0
     or keyops_rotate_only | length > 0 or keyops_rotate_key_ids | length > 0
     or (keyops_policy | default(none) not in [none, ''] and keyops_keys | keyops.lifecycle.must_archive(keyops_policy, keyops_recovery_groups) | length > 0) }}
