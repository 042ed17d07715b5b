# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
__keyops_groups_of_hosts: >-
  {{ (__keyops_samples | default({})).get('recovery_groups', groups['all'])
     | map('extract', hostvars) | map(attribute='keyops_recovery_groups', default=[]) | flatten(levels=1) | unique }}
# The current recovery groups: those of all hosts, or the controller's own if no host in the inventory has any.
__keyops_all_groups: "{{ __keyops_groups_of_hosts or keyops_recovery_groups | default([]) }}"
