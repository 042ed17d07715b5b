# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_people_columns: {}
keyops_people_keys: [{purpose: smime_encryption}]
keyops_people_plaintext_pages: false
keyops_people_keep_valid: false
keyops_people_resend: []
keyops_people_new_device: []
keyops_people_add_device: []
keyops_people_lost_device: []
keyops_issuer: {}
keyops_recovery_groups: []
keyops_minimum_threshold: 2
keyops_rotate_ahead: 30d
keyops_strict: false
