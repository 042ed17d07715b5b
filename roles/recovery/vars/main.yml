# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# With -e keyops_request_key_ids=ID,ID the value is a string.
__keyops_named_ids: "{{ keyops_request_key_ids.split(',') if keyops_request_key_ids is string else keyops_request_key_ids }}"
# The keys that the user has selected explicitly, and not because they are lost.
__keyops_named: "{{ __keyops_named_ids + keyops_request_keys }}"
__keyops_asks_for_all: "{{ keyops_request_all | bool or keyops_request_email is defined }}"
__keyops_asks_for_disk: "{{ keyops_request_disk is defined or keyops_request_destination is defined }}"
__keyops_asks_for_lost: >-
  {{ keyops_request_places is defined or not (__keyops_asks_for_all | bool or __keyops_asks_for_disk | bool or __keyops_named | length > 0) }}
# With -e keyops_request_places=/etc/keyops/a.key,/etc/keyops/b.key the value is a string.
__keyops_requested_locations: "{{ keyops_request_places.split(',') if keyops_request_places is string else keyops_request_places }}"
# One recovery request for each owner. The role's main tasks leave out the lost keys that already have one.
__keyops_wanted_by_owner: >-
  {{ (__keyops_unrequested | default(__keyops_known.lost) if __keyops_asks_for_lost | bool else [])
     | keyops.lifecycle.requests_by_owner(keyops_keys | keyops.lifecycle.key_options('recovery_request'), keyops_key_owner,
                                          keyops_request_keys, __keyops_named_ids) }}
# Check mode does not write a new certificate to the requester's file.
__keyops_signing_certificate: >-
  {{ (__keyops_requester_certified.results | default([{}]) | first).predicted | default(keyops_requester_certificate) }}
# The destination of each requested key, with its options from keyops_keys. A key that was archived from a PKCS#12 file is not restored into
# that file.
__keyops_destinations: >-
  {{ __keyops_requested.results | default([])
     | keyops.lifecycle.recovery_places(keyops_keys | keyops.lifecycle.key_options('key_recovery', keyops_issuer | default({})),
                                        keyops_former_host | default(inventory_hostname),
                                        keyops_keys | keyops.lifecycle.key_options('private_key')) }}
