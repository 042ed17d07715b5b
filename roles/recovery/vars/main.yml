# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_request_id: "{{ keyops_request_id if keyops_request_id is defined else __keyops_pending.open_requests[0].request_id }}"
__keyops_has_request: "{{ keyops_request_id is defined or __keyops_pending.open_requests | length > 0 }}"
# The keys of all lists, also where their names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none, _skips_unreadable=true) or keyops_keys }}"
__keyops_listed_keys: "{{ __keyops_keys | selectattr('key', 'defined') | map(attribute='key') | list }}"
__keyops_recovery_items: "{{ __keyops_keys | keyops.lifecycle._usable_keys('key_recovery', keyops_issuer | default({})) }}"
__keyops_mistaken_items: "{{ __keyops_recovery_items | selectattr('_failure', 'defined') | list }}"
# The failures for the items and lists that are left out.
__keyops_left_out: "{{ __keyops_mistaken_items | map(attribute='_failure') | list + query('keyops.lifecycle._unreadable_lists') }}"
__keyops_all_patterns: "{{ __keyops_keys | selectattr('key', 'defined') | selectattr('match', 'defined') | list }}"
__keyops_patterns: >-
  {{ __keyops_all_patterns and __keyops_all_patterns | rejectattr('key', 'in', __keyops_mistaken_items | map(attribute='key') | list) | list }}
# The form of KeyPattern.encode.
__keyops_listed_patterns: "{{ __keyops_patterns | map(attribute='key') | zip(__keyops_patterns | map(attribute='match')) | map('join', '/./') | list }}"
# Check mode does not write a new certificate to the requester's file.
__keyops_signing_certificate: >-
  {{ (__keyops_requester_certified.results | default([{}]) | first).predicted | default(keyops_requester_certificate) }}
# The destination of each requested key, with its options from keyops_keys. A key that was archived from a PKCS#12 file is restored into
# that file only if its item declares it as a keystore.
__keyops_destinations: >-
  {{ __keyops_requested.results | default([])
     | keyops.lifecycle.recovery_places(__keyops_recovery_items,
                                        keyops_former_host | default(inventory_hostname, true),
                                        __keyops_keys | selectattr('key', 'defined') | selectattr('key', 'string') | rejectattr('match', 'defined') | list,
                                        __keyops_patterns) }}
