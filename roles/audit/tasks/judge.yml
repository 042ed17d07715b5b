# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Read the inventory
  keyops.lifecycle._sample_hosts:
  register: __keyops_audit_sampled
  run_once: true

- name: Evaluate the scans, and store the result on the controller
  keyops.lifecycle.fleet_audit:
    gathered_as: __keyops_audit_gathered
    tokens: >-
      {{ dict(__keyops_token_hosts | zip(__keyops_token_hosts | map('extract', hostvars) | map(attribute='__keyops_audit_probed', default={}))) }}
    declared: >-
      {{ dict(ansible_play_hosts_all | zip(ansible_play_hosts_all | map('extract', hostvars) | map(attribute='keyops_keys', default=[])) | list
              + ansible_play_hosts_all | zip(query('keyops.lifecycle.declared_keys', *ansible_play_hosts_all, default=none, _skips_unreadable=true))
                | selectattr(1) | list) }}
    requesters: >-
      {{ dict(ansible_play_hosts_all | zip(ansible_play_hosts_all | map('extract', hostvars) | map(attribute='keyops_requester_certificate', default=''))) }}
    renewal: "{{ __keyops_audit_renewal }}"
    policy: "{{ keyops_policy | default(omit) }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'auditor', default=omit) }}"
    recovery_groups: "{{ __keyops_audit_groups }}"
    trust_anchors: "{{ keyops_audit_trust_anchors }}"
    vouched_certificates: "{{ __keyops_audit_vouched }}"
    expiring_within: "{{ omit if keyops_audit_expiring_within | default('') == '' else keyops_audit_expiring_within }}"
    weak_keys: "{{ keyops_audit_weak_keys }}"
    accepted: "{{ keyops_audit_accepted }}"
    expected_heads: "{{ keyops_expected_heads }}"
    known_log_problems: "{{ keyops_known_log_problems | default([], true) }}"
    known_lost_heads: "{{ keyops_known_lost_heads | default([], true) }}"
    log_signing_certificates: "{{ keyops_log_signing_certificates }}"
    respond: "{{ keyops_audit_respond }}"
    fail_at: "{{ keyops_audit_fail_at }}"
    limit: "{{ ansible_limit | default(omit) }}"
    outcome_dir: "{{ keyops_audit_dir }}"
  vars:
    __keyops_samples: "{{ __keyops_audit_sampled.samples }}"
    # Another host may still have the probes of an earlier call of the role.
    __keyops_token_hosts: >-
      {{ ansible_play_hosts_all
         | zip(ansible_play_hosts_all | map('extract', hostvars) | map(attribute='__keyops_audit_gathered._audit.steps', default=[]))
         | selectattr(1, 'contains', 'tokens') | map('first') | list }}
  register: keyops_audit
  run_once: true
  delegate_to: localhost
  become: false
