# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# -e keyops_request_key_ids=ID,ID is a text.
__keyops_named_ids: "{{ keyops_request_key_ids.split(',') if keyops_request_key_ids is string else keyops_request_key_ids }}"
# What is chosen otherwise than by being lost.
__keyops_named: "{{ __keyops_named_ids + keyops_request_keys }}"
__keyops_asks_for_lost: "{{ keyops_request_places is defined or not (keyops_request_all | bool or __keyops_named | length > 0) }}"
# -e keyops_request_places=/etc/keyops/a.key,/etc/keyops/b.key is a text.
__keyops_wanted_places: "{{ keyops_request_places.split(',') if keyops_request_places is string else keyops_request_places }}"
# What the vault alone says is no place to write a key to.
__keyops_lost: "{{ __keyops_known.results | selectattr('state', 'eq', 'lost') | selectattr('named') | list }}"
# Requests for keys of this host and nothing else, with all that is lost; also those whose keys are back and not yet noted so.
__keyops_open: >-
  {{ __keyops_known.open_requests
     | selectattr('key_ids', 'subset', __keyops_known.results | map(attribute='key_id') | list)
     | selectattr('key_ids', 'superset', __keyops_lost | map(attribute='key_id') | list)
     | map(attribute='request_id') | list }}
# Where each key of a request goes, with what keyops_keys says of the file or token there. A key that was archived from a
# PKCS#12 file does not go back into it.
__keyops_places: >-
  {{ __keyops_requested.results | default([])
     | keyops.lifecycle.recovery_places(keyops_keys | keyops.lifecycle.key_options('key_recovery', keyops_issuer | default({})),
                                        keyops_former_host | default(inventory_hostname)) }}
