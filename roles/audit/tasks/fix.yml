# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Only harmless fixes: permission bits are removed, and a file gets the owner that keyops_keys or the policy names.
- name: Fix the permissions of key files
  keyops.lifecycle.private_key_permissions:
    keys: "{{ keyops_audit.audit.repairs[inventory_hostname] }}"
  register: __keyops_audit_fixed
  # A list that cannot be read may declare another mode or owner.
  when: inventory_hostname in keyops_audit.audit.repairs and query('keyops.lifecycle._unreadable_lists') == []

- name: Show what was fixed
  keyops.lifecycle._report:
    msg: >-
      {{ item.key }}: {{ ('not changed: ' ~ item.error) if item.error
         else ('%s %s:%s is now %s %s:%s' | format(item.before.mode, item.before.owner, item.before.group,
               item.after.mode, item.after.owner, item.after.group)) }}
  loop: "{{ __keyops_audit_fixed.results | default([]) }}"
  loop_control:
    label: "{{ item.key }}"

- name: Find out whether any host has changed
  ansible.builtin.set_fact:
    __keyops_audit_is_outdated: >-
      {{ not ansible_check_mode
         and ansible_play_hosts_all | select('in', keyops_audit.audit.repairs) | map('extract', hostvars)
             | map(attribute='__keyops_audit_fixed', default={}) | selectattr('changed', 'defined') | selectattr('changed') | length > 0 }}
  run_once: true

- name: Repeat the audit after the fixes
  when: __keyops_audit_is_outdated | bool
  block:
    - name: Scan the hosts again
      ansible.builtin.include_tasks: gather.yml

    - name: Inspect the tokens again
      ansible.builtin.include_tasks: tokens.yml
      run_once: "{{ 'tokens' not in __keyops_audit_steps | default([]) }}"
      when: keyops_audit_tokens | length > 0

    - name: Evaluate the fleet again
      ansible.builtin.include_tasks: judge.yml
