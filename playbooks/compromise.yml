# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Ban stolen keys, replace every copy, revoke their certificates, and report (docs/how-to/stolen-key.md):
#   ansible-playbook -i inventory keyops.lifecycle.compromise -e keyops_compromised_certificate=www.pem -e "keyops_reason='public backup'"
# Or name keyops_compromised_keys (key IDs) or keyops_compromised_host. A ban is permanent: run it with --check first.
# Also: keyops_rebuilt, keyops_spared_keys, keyops_revoke_first, keyops_revoked_by_hand, keyops_compromise_report, keyops_officer_vault, keyops_hosts.
# When a person leaves, name keyops_departed_owner instead; keyops_returned reverses that (docs/reference/people.md).
# To revoke the certificates of a removed key or a dropped name without a ban, name keyops_unused_certificates, as apply prints it.
- name: Require localhost within the limit, and a host to search
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller_and_hosts
    __keyops_owes_verdict: true

# No play here sets a connection: a task that is delegated to a CA's host would inherit it, and run on the controller.
- name: Ban the keys
  hosts: localhost
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml, vars/incident.yml]
  tasks:
    - name: Read the inventory
      ansible.builtin.import_tasks: tasks/sample_hosts.yml
      vars:
        __keyops_refuses_mistakes: false  # no mistake stops a ban; the last play reports them

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - keyops_reason is defined
          - keyops_compromised_keys | default('') != '' or keyops_compromised_certificate | default('') != ''
            or keyops_compromised_host | default('') != '' or keyops_departed_owner | default('') != ''
            or keyops_unused_certificates | default('') != ''
        fail_msg: >-
          Set keyops_reason, and name what is compromised. For one key, such as a TLS key, set keyops_compromised_certificate to a copy of its
          certificate on the controller. Or set keyops_compromised_keys to full key IDs, which are in the audit's audit.json;
          keyops_compromised_host to ban all keys of a host; or keyops_departed_owner for a person who has left.
        quiet: true

    - name: Ban
      ansible.builtin.import_tasks: tasks/compromise_step.yml
      vars:
        __keyops_step: ban

    - name: Revoke before the keys are replaced
      ansible.builtin.include_tasks: tasks/revoke.yml
      vars:
        __keyops_to_revoke: "{{ __keyops_compromise.to_revoke }}"
        __keyops_to_confirm: "{{ __keyops_compromise.to_confirm }}"
        __keyops_revocation_reason: "{{ __keyops_compromise.revocation_reason }}"
      when: keyops_revoke_first | default(false, true) | bool

- name: Find the copies
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  ignore_unreachable: true
  tasks:
    - name: Note the hosts within the limit
      ansible.builtin.set_fact:
        __keyops_fleet_within_limit: "{{ ansible_play_hosts_all }}"
      vars:
        ansible_become: false  # its settings may use variables that only the hosts have
      delegate_to: localhost
      delegate_facts: true
      run_once: true

    - name: Search the trusted hosts
      ansible.builtin.import_role:
        name: keyops.lifecycle.audit
        tasks_from: find.yml
      when: inventory_hostname in hostvars.localhost.__keyops_compromise.fleet

# A replacement is generated after the ban, and a banned key is never restored.
- name: Ban the keys that only a host knows
  hosts: localhost
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml, vars/incident.yml]
  tasks:
    - name: Ban
      ansible.builtin.import_tasks: tasks/compromise_step.yml
      vars:
        __keyops_step: search

- name: Replace the copies
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  ignore_unreachable: true
  vars:
    __keyops_stolen: "{{ hostvars.localhost.__keyops_compromise.key_ids }}"
  tasks:
    - name: Replace them
      ansible.builtin.include_tasks: tasks/replace_copies.yml
      when: inventory_hostname in hostvars.localhost.__keyops_compromise.affected_hosts

    - name: Go on after the recorded failures
      ansible.builtin.import_tasks: tasks/clear_rescued_errors.yml
      vars:
        __keyops_failure_fact: __keyops_failure

- name: Revoke and report
  hosts: localhost
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml, vars/incident.yml]
  vars: &report
    __keyops_name: "compromise-{{ ([keyops_reason, __keyops_subject] | to_json | hash('sha256'))[:8] }}.txt"
    __keyops_subject: "{{ keyops_departed_owner | default('') or keyops_unused_certificates | default('') or __keyops_compromise.key_ids }}"
    __keyops_report: "{{ keyops_compromise_report | default(__keyops_name) | keyops.lifecycle.controller_path }}"
  tasks:
    - name: List the certificates to revoke
      ansible.builtin.import_tasks: tasks/compromise_step.yml
      vars:
        __keyops_step: revoke

    - name: Revoke
      ansible.builtin.import_tasks: tasks/revoke.yml
      vars:
        __keyops_to_revoke: "{{ __keyops_compromise.to_revoke }}"
        __keyops_to_confirm: "{{ __keyops_compromise.to_confirm }}"
        __keyops_revocation_reason: "{{ __keyops_compromise.revocation_reason }}"

    - name: Write the report
      ansible.builtin.import_tasks: tasks/compromise_step.yml
      vars:
        __keyops_step: report

    - name: Show the report
      keyops.lifecycle._report:
        msg: "{{ __keyops_compromise.lines + ([] if ansible_check_mode else ['This report is in ' ~ __keyops_report]) }}"

- name: Give the members the new CRLs
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Update ca_file and crl_file
      ansible.builtin.include_tasks: tasks/distribute_crls.yml
      vars:
        __keyops_declared: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys | default([], true) }}"
      when:
        - keyops_trusted_roots is defined
        - __keyops_declared | selectattr('ca_file', 'defined') | list != [] or __keyops_declared | selectattr('crl_file', 'defined') | list != []

# Only localhost fails. If the play has a second host, Ansible goes on with the user's later plays.
- name: Finish
  hosts: "{{ hostvars.localhost.__keyops_compromise['_closing_hosts'] | default(['localhost']) | keyops.lifecycle._host_pattern }}"
  strategy: ansible.builtin.linear
  any_errors_fatal: false
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml, vars/incident.yml]
  vars: *report
  tasks:
    # The first report precedes the previous play, because the run ends if all members fail.
    # This step is included, because a skipped task would replace the result of that report.
    - name: Confirm the new CRLs
      ansible.builtin.include_tasks: tasks/compromise_step.yml
      vars:
        __keyops_step: confirm
      when: __keyops_compromise['_has_crl_files'] | default(false) and not ansible_check_mode

    - name: Account for every host, and warn of mistakes in the inventory
      keyops.lifecycle._finish_run:
        searched_hosts: "{{ __keyops_fleet_within_limit | default([]) }}"
        warns_of_mistakes: true
      run_once: true

    - name: Fail if work remains
      ansible.builtin.fail:
        msg: "{{ __keyops_compromise.left | join(' ') }}"
      when: __keyops_compromise.left | default([]) | length > 0 and not ansible_check_mode
