# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Switch the keys
  block:
    - name: Replace the old keys with the new ones
      keyops.lifecycle.key_rotation:
        keys: "{{ __keyops_rotation_keys }}"
        vault: "{{ keyops_vault | default(omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_switch
      notify: keyops key rotated
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_switch.failed | default(false) and __keyops_switch.changed | default(false)

- name: Add the certificates to the archive records of the new keys
  keyops.lifecycle.key_archive:
    keys: "{{ __keyops_to_archive }}"
    key_owner: "{{ keyops_key_owner }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    minimum_threshold: "{{ keyops_minimum_threshold }}"
    on_refusal: "{{ keyops_on_refusal }}"
    vault: "{{ keyops_vault }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_there: "{{ __keyops_switch.results | selectattr('changed') | map(attribute='key') | list }}"
    __keyops_to_archive: "{{ keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_there)) | keyops.lifecycle.key_options('key_archive') }}"
  when: keyops_recovery_groups | length > 0 and __keyops_to_archive | length > 0 and not ansible_check_mode

- name: Bring the services up to date
  ansible.builtin.import_tasks: services.yml
  vars:
    __keyops_rotated_keys: "{{ __keyops_switch.results | selectattr('changed') | map(attribute='key') | list }}"
  when: __keyops_has_services | bool

- name: Run the handlers now
  ansible.builtin.meta: flush_handlers

- name: Record that the handlers have run
  keyops.lifecycle.key_rotation:
    keys: "{{ __keyops_rotation_keys }}"
    state: announced
    vault: "{{ keyops_vault | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_announced
  when: __keyops_switch is changed and not ansible_check_mode

- name: Put the new certificates on the cards
  keyops.lifecycle.hsm_certificate:
    keys: "{{ __keyops_on_cards }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_there: "{{ __keyops_switch.results | selectattr('changed') | map(attribute='key') | list }}"
    __keyops_on_cards: >-
      {{ keyops_exports | keyops.lifecycle.card_certificates(keyops_keys, keyops_issuer) | selectattr('key', 'in', dict.fromkeys(__keyops_there)) }}
  when: __keyops_on_cards | length > 0 and not ansible_check_mode

- name: Show which keys are still waiting for a certificate
  ansible.builtin.debug:
    msg: "{{ __keyops_switch.results | selectattr('state', 'eq', 'waiting') | items2dict('key', 'problem') }}"
  when: __keyops_switch.results | selectattr('state', 'eq', 'waiting') | length > 0

- name: Fail if a certificate is invalid, or keyops_rotation_certify provided none
  ansible.builtin.assert:
    that: __keyops_switch.results | selectattr('state', 'eq', 'waiting') | length == 0
    fail_msg: >-
      {{ keyops_rotation_certify ~ ' left' if keyops_rotation_certify is defined else 'There is' }} no usable certificate:
      {{ __keyops_switch.results | selectattr('state', 'eq', 'waiting') | map(attribute='problem') | join('; ') }}. The old
      keys stay in use. Get valid certificates from the CA and run again.
    quiet: true
  when: (not ansible_check_mode if keyops_rotation_certify is defined else __keyops_switch.refused_certificates | length > 0)
