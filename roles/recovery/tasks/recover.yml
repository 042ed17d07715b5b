# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Find the host's only open request
  ansible.builtin.include_tasks: find_request.yml
  when: keyops_request_id is not defined

- name: Look up the destinations of the requested keys
  keyops.lifecycle.key_archive_info:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    request_id: "{{ __keyops_request_id }}"
  register: __keyops_requested
  when: __keyops_has_request | bool and keyops_recover_keys | default('') == '' and keyops_recover_into | default('') == ''

- name: Recover the keys
  block:
    - name: Restore the keys
      keyops.lifecycle.key_recovery:
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        request_id: "{{ __keyops_request_id }}"
        keys: >-
          {{ keyops_recover_keys if keyops_recover_keys | default('') != '' else omit if keyops_recover_into | default('') != '' else __keyops_destinations }}
        into: "{{ omit if keyops_recover_into | default('') == '' else keyops_recover_into }}"
        # Other recoveries must not depend on the agents' files, which this variable usually reads.
        recovery_groups: >-
          {{ keyops_recovery_groups | default([]) if __keyops_keys | selectattr('through_memory', 'defined') | list else [] }}
        agent_files: "{{ keyops_agent_files | default(omit) }}"
        letters: true
        letters_dir: "{{ keyops_letters_dir | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
        # The action reads keyops_policy itself. In the option policy, a policy file that is missing would fail the task.
        _reads_policy: "{{ not __keyops_is_drill | default(false) }}"
        _listed_keys: "{{ __keyops_listed_keys if keyops_recover_keys | default('') == '' and keyops_recover_into | default('') == '' else omit }}"
        _listed_patterns: "{{ __keyops_listed_patterns }}"
      register: __keyops_recovery
      when: __keyops_has_request | bool

    - name: Show how to use the recovered disk keys
      keyops.lifecycle._report:
        msg: "{{ __keyops_recovery.next_steps }}"
      when: __keyops_has_request | bool and __keyops_recovery.next_steps | length > 0
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_recovery.failed | default(false) and __keyops_recovery.changed | default(false)

    # This role also fails for the items with a mistake.
    - name: Bring the services up to date
      ansible.builtin.include_role:
        name: keyops.lifecycle.services
        tasks_from: update.yml
      vars:
        __keyops_duty: restorer
      when: __keyops_keys | keyops.lifecycle._usable_keys('key_services', none, keyops_rotation_notify is defined) | length > 0

    - name: Name the unreadable lists, which may have the item of a withheld key
      keyops.lifecycle._fail:
        failures: "{{ __keyops_left_out }}"
      when: __keyops_recovery.failed | default(false) and __keyops_left_out != []

- name: Fail if a key has no destination on this host
  keyops.lifecycle._fail:
    failures: "{{ [__keyops_no_destination] + __keyops_left_out }}"
  vars:
    __keyops_no_destination:
      msg: >-
        The recovery request has no destination for the key(s) {{ __keyops_without_destination | join(', ') }}, and keyops_keys of
        {{ inventory_hostname }} lists no location that they were archived from. Give their locations in keyops_recover_keys, or one
        directory for all in keyops_recover_into.
      remedies: [{text: Give their locations in keyops_recover_keys, action: correct}]
    __keyops_without_destination: >-
      {{ __keyops_requested.results | map(attribute='key_id') | difference(__keyops_destinations | map(attribute='key_id')) }}
  when:
    - __keyops_has_request | bool and keyops_recover_keys | default('') == '' and keyops_recover_into | default('') == ''
    - __keyops_without_destination | length > 0
