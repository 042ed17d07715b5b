# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
__keyops_groups_of_hosts: >-
  {{ groups['all'] | map('extract', hostvars) | map(attribute='keyops_recovery_groups', default=[]) | flatten(levels=1) | unique }}
# The current recovery groups: those of all hosts, or the controller's own if no host in the inventory has any.
__keyops_all_groups: "{{ __keyops_groups_of_hosts or keyops_recovery_groups | default([]) }}"
__keyops_vaults: >-
  {{ [keyops_vault] if keyops_vault is defined
     else groups['all'] | map('extract', hostvars) | selectattr('keyops_vault', 'defined') | map(attribute='keyops_vault') | unique }}
__keyops_only_vault: >-
  {{ __keyops_vaults[0] if __keyops_vaults | length == 1
     else undef(hint='The inventory has no keyops_vault, or its hosts have different ones: set one for the group all, or with -e.') }}
