# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Inspect the host's tokens
  keyops.lifecycle.hsm_info:
    tokens: "{{ keyops_audit_tokens | map('combine', {'rehearse': false}) | list }}"
    _skips_offline_tokens: true  # the scan reports an absent token as a location that was not searched
  register: __keyops_audit_probed
  ignore_unreachable: true
  failed_when: false
