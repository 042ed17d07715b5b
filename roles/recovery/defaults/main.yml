# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_keys: []
keyops_key_owner: "{{ keyops_former_host | default(inventory_hostname, true) }}"
keyops_expires_in: 24h
keyops_request_key_ids: []
keyops_request_keys: []
keyops_request_all: false
keyops_requester_key: "{{ keyops_state_dir | default('/var/lib/keyops', true) }}/requester.key"
keyops_requester_certificate: "{{ keyops_state_dir | default('/var/lib/keyops', true) }}/requester.pem"
keyops_strict: false
