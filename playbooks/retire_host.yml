# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Take a host out of service: confirm its archives, revoke its certificates, remove its keys and state, distribute the CRLs (docs/how-to/stolen-key.md):
#   ansible-playbook -i inventory keyops.lifecycle.retire_host -e keyops_host=mail1 -e "keyops_reason='replaced by mail2'"
# keyops_host may be a list, or names separated by commas. A host that fails its checks stays in service, and the others are retired.
# Also: keyops_host_is_gone, keyops_rebuilt, keyops_revoke_removed, keyops_revoked_by_hand, keyops_officer_vault.
- name: Require any host within the limit
  ansible.builtin.import_playbook: imports/any_host.yml

- name: Check the hosts and the limit
  # The task runs for the first host, which must be one for which the next play also evaluates a "when" on the import.
  hosts: "{{ (keyops_host | default([]) | keyops.lifecycle.assigned_hosts(groups['all']) | list + ['localhost']) | keyops.lifecycle._host_pattern }}all"
  strategy: ansible.builtin.linear
  gather_facts: false
  vars:
    ansible_connection: local
    ansible_become: false
  tasks:
    - name: Check that there are hosts to work on
      keyops.lifecycle._require_hosts:
        owes_verdict: true
        runs_on: "{{ 'former_hosts' if keyops_host_is_gone | default(false) | bool or keyops_rebuilt | default(false, true) | bool else 'named_hosts' }}"
      run_once: true

- name: Retire hosts
  hosts: &retiring_hosts >-
    {{ keyops_host | default('localhost') | keyops.lifecycle.assigned_hosts(groups['all']) | list | keyops.lifecycle._host_pattern or 'localhost' }}
  # All retirements are recorded before anything is revoked, whatever strategy ansible.cfg sets.
  strategy: ansible.builtin.linear
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml, vars/incident.yml]
  vars:
    __keyops_host_exists: "{{ not (keyops_host_is_gone | default(false) | bool or keyops_rebuilt | default(false, true) | bool) }}"
    __keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys | default([]) }}"
    # The second list adds the certificates that follow from the issuer.
    __keyops_declared: "{{ __keyops_keys + __keyops_keys | keyops.lifecycle.key_options('key_rotation', keyops_issuer | default({})) }}"
  tasks:
    - name: Read the inventory
      ansible.builtin.import_tasks: tasks/sample_hosts.yml

    - name: Check the required variables
      ansible.builtin.assert:
        that: keyops_host is defined and keyops_reason is defined
        fail_msg: Set keyops_host and keyops_reason.
        quiet: true
      run_once: true

    - name: Find its keys
      ansible.builtin.import_role:
        name: keyops.lifecycle.audit
        tasks_from: find.yml
      vars:
        __keyops_of_plays: "{{ lookup('keyops.lifecycle._keys_of_plays', __keyops_officer_vault) }}"
      when: __keyops_host_exists | bool

    - name: Confirm that its decryption keys are recoverable
      ansible.builtin.import_tasks: tasks/retirement_step.yml
      vars:
        __keyops_stage: check

    - name: Confirm that its keys can be removed
      keyops.lifecycle.private_key: &removal
        keys: "{{ __keyops_retirement.results | keyops.lifecycle.retired_keys(__keyops_declared) }}"
        recovery_groups: "{{ __keyops_all_groups }}"
        policy: "{{ keyops_policy | default(omit) }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
        _retirement:
          results: "{{ __keyops_retirement.results }}"
          hosts: "{{ ansible_play_hosts }}"
      check_mode: true
      changed_when: false
      diff: false
      when: __keyops_retirement.results | length > 0

    # First, so that no run after an interruption reports success for a host whose certificates are revoked.
    - name: Record the retirement
      ansible.builtin.import_tasks: tasks/retirement_step.yml
      vars:
        __keyops_stage: begin

    # From here on, a shared key ends only if the vault records all its hosts as retired.
    - name: List the certificates to revoke
      ansible.builtin.import_tasks: tasks/retirement_step.yml
      vars:
        __keyops_stage: list

    - name: Revoke
      ansible.builtin.import_tasks: tasks/revoke.yml
      vars:
        __keyops_to_revoke: "{{ __keyops_retirement.to_revoke }}"
        __keyops_to_confirm: "{{ __keyops_retirement.to_confirm }}"
        __keyops_of_banned_keys: "{{ __keyops_retirement.compromised }}"
        __keyops_revocation_reason: cessationOfOperation

    - name: Record the revocations
      ansible.builtin.import_tasks: tasks/retirement_step.yml
      vars:
        __keyops_stage: record

    - name: Remove its keys
      keyops.lifecycle.private_key: *removal
      when: __keyops_retirement.results | length > 0

    - name: Remove its state
      ansible.builtin.import_tasks: tasks/retirement_step.yml
      vars:
        __keyops_stage: finish

    - name: Show the report
      keyops.lifecycle._report:
        msg: "{{ __keyops_retirement.lines or ['There is nothing to remove or revoke.'] }}"

    - name: Account for every host, and warn of mistakes in the inventory
      keyops.lifecycle._finish_run:
        warns_of_mistakes: true
      run_once: true

- name: Account for the hosts
  hosts: *retiring_hosts
  strategy: ansible.builtin.linear
  gather_facts: false
  vars:
    __keyops_main_play: Retire hosts
  tasks:
    - name: Report on a play that has ended early
      ansible.builtin.import_tasks: tasks/after_early_end.yml

- name: Give the members the new CRLs
  hosts: >-
    {{ (keyops_host | default([]) | keyops.lifecycle.assigned_hosts(groups['all']) | list | map('extract', hostvars | default({}))
        | map(attribute='__keyops_retirement._members', default=[]) | flatten | unique | keyops.lifecycle._host_pattern) or '!all' }}
  gather_facts: false
  tasks:
    - name: Update ca_file and crl_file
      ansible.builtin.include_tasks: tasks/distribute_crls.yml
      when: keyops_trusted_roots is defined

- name: Finish
  hosts: *retiring_hosts
  strategy: ansible.builtin.linear
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml, vars/incident.yml]
  tasks:
    - name: Confirm the new CRLs
      keyops.lifecycle.host_retirement:
        vault: "{{ __keyops_officer_vault }}"
        host: "{{ inventory_hostname }}"
        reason: "{{ keyops_reason }}"
        _playbook_step: confirm
        _crl_entries: "{{ __keyops_retirement['_crl_entries'] }}"
      register: __keyops_confirmation
      when: __keyops_retirement['_members'] | default([]) | length > 0

    - name: Fail if work remains
      ansible.builtin.fail:
        msg: "{{ __keyops_left | join(' ') }}"
      vars:
        __keyops_left: "{{ __keyops_retirement.left + __keyops_confirmation.left | default([]) }}"
      when: __keyops_retirement['_is_finished'] | default(false) and __keyops_left | length > 0 and not ansible_check_mode
