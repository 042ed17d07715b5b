# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The keys that are not here: delivered, or lost.
__keyops_left_out: >-
  {{ __keyops_delivered_keys | default([])
     + (__keyops_generated.results | default([]) | selectattr('action', 'eq', 'lost') | map(attribute='key') | list) }}
__keyops_present_keys: "{{ keyops_keys | rejectattr('key', 'in', dict.fromkeys(__keyops_left_out)) }}"
