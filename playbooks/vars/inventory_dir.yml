# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Ansible gives the implicit localhost the variables of the group all, but not the inventory_dir that they may use.
inventory_dir: >-  # noqa: var-naming[read-only]
  {{ hostvars[inventory_hostname].inventory_dir if hostvars[inventory_hostname].inventory_dir is defined
     else __keyops_inventory_dirs[0] if __keyops_inventory_dirs | length == 1
     else undef(hint='inventory_dir is undefined for localhost, because the hosts are not all from one inventory directory. '
                     ~ 'Add localhost to the inventory, or use absolute paths.') }}
__keyops_inventory_dirs: >-
  {{ (__keyops_samples | default({})).get('inventory_dir', groups['all'])
     | map('extract', hostvars) | map(attribute='inventory_dir', default='') | select | unique }}
