# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_keys: []
keyops_certify_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys }}"
keyops_issuer: {}
keyops_strict: false
