# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_served_keys: >-
  {{ keyops_keys | keyops.lifecycle.key_options('key_services', keyops_issuer, keyops_rotation_notify is defined) }}
__keyops_pending: "{{ __keyops_services.results | default([]) | selectattr('pending') | list }}"
