# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_tokens: []
keyops_keys: []
keyops_disks: []
keyops_issuer: {}
keyops_exports: []
keyops_key_owner: "{{ inventory_hostname }}"
keyops_recovery_groups: []
keyops_minimum_threshold: 2
keyops_vouched_certificates: []
keyops_on_refusal: fail
keyops_rotate_only: []
keyops_rotate_key_ids: []
keyops_rotate_ahead: 30d
keyops_apply_recover: false
keyops_strict: false
