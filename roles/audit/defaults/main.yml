# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
keyops_keys: []
keyops_audit_paths: [/etc, /home, /opt, /root, /srv, /var/lib]
keyops_audit_exclude: []
keyops_audit_crypttab: /etc/crypttab
keyops_audit_search: {}
keyops_audit_tokens: []
keyops_audit_dir: "{{ (__keyops_audit_parent ~ 'keyops-audit') if __keyops_audit_parent else '' }}"
keyops_adopt_dir: "{{ (__keyops_audit_parent ~ 'keyops-adopt') if __keyops_audit_parent else '' }}"
keyops_audit_trust_anchors: []
keyops_vouched_certificates: []
keyops_audit_expiring_within: 30d
keyops_audit_weak_keys: auto
keyops_audit_accepted: []
keyops_audit_respond: true
keyops_audit_fix: false
keyops_audit_fail_at: high
keyops_audit_verdict: true
keyops_expected_heads: []
keyops_known_log_problems: []
keyops_known_lost_heads: []
keyops_log_signing_certificates: []
keyops_strict: false
