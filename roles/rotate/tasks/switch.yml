# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Switch the keys
  block:
    - name: Let the new keys take their places
      keyops.lifecycle.key_rotation:
        keys: "{{ keyops_rotation_keys }}"
        vault: "{{ keyops_vault | default(omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: keyops_switch
      notify: keyops key rotated
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: keyops_switch.failed | default(false) and keyops_switch.changed | default(false)

- name: Archive what the new keys' records do not say yet, their certificates
  keyops.lifecycle.key_archive:
    keys: "{{ keyops_to_archive }}"
    key_owner: "{{ keyops_key_owner }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    minimum_threshold: "{{ keyops_minimum_threshold }}"
    on_refusal: "{{ keyops_on_refusal }}"
    vault: "{{ keyops_vault }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    keyops_there: "{{ keyops_switch.results | selectattr('changed') | map(attribute='key') | list }}"
    keyops_to_archive: "{{ keyops_keys | selectattr('key', 'in', dict.fromkeys(keyops_there)) | keyops.lifecycle.key_options('key_archive') }}"
  when: keyops_recovery_groups | length > 0 and keyops_to_archive | length > 0 and not ansible_check_mode

- name: Tell the services now
  ansible.builtin.meta: flush_handlers

- name: Note that they know
  keyops.lifecycle.key_rotation:
    keys: "{{ keyops_rotation_keys }}"
    state: announced
    vault: "{{ keyops_vault | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_announced
  when: keyops_switch is changed and not ansible_check_mode

- name: Put the new certificates on the cards
  keyops.lifecycle.hsm_certificate:
    keys: "{{ keyops_on_cards }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    keyops_there: "{{ keyops_switch.results | selectattr('changed') | map(attribute='key') | list }}"
    keyops_on_cards: >-
      {{ keyops_exports | keyops.lifecycle.card_certificates(keyops_keys, keyops_issuer) | selectattr('key', 'in', dict.fromkeys(keyops_there)) }}
  when: keyops_on_cards | length > 0 and not ansible_check_mode

- name: Say which keys still wait for a certificate
  ansible.builtin.debug:
    msg: "{{ keyops_switch.results | selectattr('state', 'eq', 'waiting') | items2dict('key', 'problem') }}"
  when: keyops_switch.results | selectattr('state', 'eq', 'waiting') | length > 0

- name: Fail where a certificate is invalid, or the task file that gets certificates left none
  ansible.builtin.assert:
    that: keyops_switch.results | selectattr('state', 'eq', 'waiting') | length == 0
    fail_msg: >-
      {{ keyops_rotation_certify ~ ' left' if keyops_rotation_certify is defined else 'There is' }} no usable certificate:
      {{ keyops_switch.results | selectattr('state', 'eq', 'waiting') | map(attribute='problem') | join('; ') }}. The old
      keys stay in use. Get valid certificates from the CA and run again.
    quiet: true
  when: not ansible_check_mode if keyops_rotation_certify is defined else keyops_switch.refused_certificates | length > 0
