# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# keyops_keys, also where its names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys }}"
__keyops_runs_handlers: "{{ __keyops_rotation_round.handlers | default(false) }}"
__keyops_has_own_tasks: "{{ keyops_rotation_notify is defined or __keyops_runs_handlers | bool }}"
# The role rotate names the keys whose services it needs.
__keyops_served_keys: >-
  {{ __keyops_keys | keyops.lifecycle.key_options('key_services', keyops_issuer, keyops_rotation_notify is defined) if __keyops_rotation_round is undefined
     else __keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_rotation_round.served))
       | keyops.lifecycle.key_options('key_services', keyops_issuer, true) }}
