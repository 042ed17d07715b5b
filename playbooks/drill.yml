# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Practise a recovery with a test key and the real agents (docs/reference/agents.md):
#   ansible-playbook -i inventory keyops.lifecycle.drill -e keyops_host=mail1
# The first run generates a key on the host, archives it, deletes it, and requests its recovery. When the agents have approved,
# the same command recovers the key, reports how long that took, and removes it. No other key is touched.
- name: Require a known host in keyops_host
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: host

- name: Practise a recovery
  hosts: "{{ keyops_host | default('localhost') | keyops.lifecycle._host_pattern }}"
  gather_facts: false
  vars:
    __keyops_drill_key: "{{ keyops_drill_folder | default('/var/lib/keyops-drill') }}/drill.key"
    keyops_key_owner: "drill-{{ inventory_hostname }}"
    keyops_reason: a drill with a test key
    __keyops_is_drill: true  # the policy does not apply to the test key
    keyops_request_places: ["{{ __keyops_drill_key }}"]
    __keyops_drill: "{{ __keyops_before.results[0] }}"
    __keyops_drill_requests: >-
      {{ __keyops_before.open_requests | selectattr('key_ids', 'contains', __keyops_drill.key_id) | map(attribute='request_id') | list }}
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
          - keyops_recovery_groups is defined
        fail_msg: Set keyops_vault and keyops_recovery_groups.
        quiet: true

    - name: Read the state of the drill
      keyops.lifecycle.lost_key_info: &look
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        places: ["{{ __keyops_drill_key }}"]
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_before

    - name: Simulate the loss of a test key
      when: __keyops_drill.state != 'lost'
      block:
        - name: Create the directory
          ansible.builtin.file:
            path: "{{ __keyops_drill_key | dirname }}"
            state: directory
            mode: "0700"

        - name: Generate the key
          keyops.lifecycle.private_key:
            vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
            keys: [{key: "{{ __keyops_drill_key }}", usage: key_agreement, algorithm: ec-p256}]
            state_dir: "{{ keyops_state_dir | default(omit) }}"

        - name: Archive it
          keyops.lifecycle.key_archive:
            vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
            keys: [{key: "{{ __keyops_drill_key }}"}]
            key_owner: "{{ keyops_key_owner }}"
            recovery_groups: "{{ keyops_recovery_groups }}"
            minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
            state_dir: "{{ keyops_state_dir | default(omit) }}"

        - name: Delete the key file
          ansible.builtin.file:
            path: "{{ __keyops_drill_key }}"
            state: absent

    - name: Request the recovery of the test key
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
        tasks_from: request.yml
      # In check mode no key was archived, so none can be requested.
      when: (__keyops_drill_requests | length == 0 if __keyops_drill.state == 'lost' else not ansible_check_mode)

    - name: Complete the drill
      when: __keyops_drill.state == 'lost' and __keyops_drill_requests | length > 0
      block:
        - name: Recover the test key
          keyops.lifecycle.key_recovery:
            vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
            request_id: "{{ __keyops_drill_requests | last }}"
            keys: [{key_id: "{{ __keyops_drill.key_id }}", key: "{{ __keyops_drill_key }}"}]
            agent_files: "{{ keyops_agent_files | default(omit) }}"
            letters: true
            letters_dir: "{{ keyops_letters_dir | default(omit) }}"
            state_dir: "{{ keyops_state_dir | default(omit) }}"
          register: __keyops_recovery

        - name: Inspect the recovered key
          keyops.lifecycle.lost_key_info: *look
          register: __keyops_after

        - name: Verify the recovered key
          ansible.builtin.assert:
            that: __keyops_after.results[0].state == 'sound'
            fail_msg: "The test key was not recovered intact: {{ __keyops_drill_key }} is {{ __keyops_after.results[0].state }}."
            quiet: true
          when: not ansible_check_mode

        - name: Remove the test key
          keyops.lifecycle.private_key:
            vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
            keys: [{key: "{{ __keyops_drill_key }}", usage: key_agreement, state: absent}]
            recovery_groups: "{{ keyops_recovery_groups }}"
            state_dir: "{{ keyops_state_dir | default(omit) }}"

        - name: Show the result
          when: not ansible_check_mode
          keyops.lifecycle._report:
            msg: >-
              The drill has succeeded: a key that was lost at {{ __keyops_drill.last_archived }} was recovered at
              {{ '%Y-%m-%dT%H:%M:%SZ' | strftime(utc=true) }}, within {{ __keyops_minutes }} minute(s).
          vars:
            __keyops_minutes: >-
              {{ ((now(utc=true) - (__keyops_drill.last_archived[:19] | to_datetime('%Y-%m-%dT%H:%M:%S'))).total_seconds() / 60)
                 | round(0, 'ceil') | int }}

    - name: Summarize by key
      keyops.lifecycle._finish_run:
        steps: [request, recover]
      run_once: true

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
