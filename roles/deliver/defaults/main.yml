# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_exports: []
keyops_keys: []
keyops_issuer: {}
keyops_recovery_groups: []
keyops_receipts: ""
keyops_key_owner: "{{ inventory_hostname }}"
keyops_remove_delivered: true
keyops_strict: false
