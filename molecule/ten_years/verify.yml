---
- name: Archive on the live host
  ansible.builtin.import_playbook: keyops.lifecycle.archive
  vars:
    keyops_hosts: files1

- name: See that new agents are no reason to archive anew
  hosts: files1
  gather_facts: false
  tasks:
    - name: Nothing may have changed
      ansible.builtin.assert:
        that:
          - __keyops_archived is not changed
          - __keyops_archived.results | map(attribute='state') == ['archived']
        fail_msg: "{{ __keyops_archived | to_nice_yaml }}"
        quiet: true

- name: Ask for all keys of the host that is gone
  ansible.builtin.import_playbook: keyops.lifecycle.request
  vars:
    keyops_host: files1
    keyops_key_owner: mail1
    keyops_request_all: true
    keyops_reason: an old letter turned up

- name: Try it as the former agents, who have kept their keys
  hosts: ben:cleo:dora
  gather_facts: false
  tasks:
    - name: None of them may find a share in the vault
      keyops.lifecycle.recovery_approval:
        vault: "{{ keyops_vault }}"
        request_id: "{{ hostvars['files1'].keyops_request.request_id }}"
        expected_owner: mail1
        agent: "{{ inventory_hostname }}"
        encryption_key: "{{ card | replace('KIND', 'encryption') or agent_folder ~ '/encryption.key' }}"
        encryption_key_passphrase: &passphrase "{{ omit if card else lookup('ansible.builtin.file', agent_folder ~ '/passphrase') }}"
        encryption_key_pin: &pin "{{ lookup('ansible.builtin.file', agent_folder ~ '/pin') if card else omit }}"
        signing_key: "{{ card | replace('KIND', 'signing') or agent_folder ~ '/signing.key' }}"
        signing_key_passphrase: *passphrase
        signing_key_pin: *pin
      vars:
        card: "{{ lookup('ansible.builtin.env', 'TEN_YEARS_CARD') if inventory_hostname == 'dora' else '' }}"
        # The error explains only one of the keys, and one was made after Ben had left.
        cause: "{{ 'is missing|does not name an agent' if inventory_hostname == 'ben' else 'is missing' }}"
      register: tried
      failed_when: tried.error_class | default('') != 'AgentUnknown' or tried.msg is not search(cause)

- name: Approve as agents who never saw that host
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Answer the letters
      ansible.builtin.command:
        argv: "{{ people + ['converge', hostvars['files1'].keyops_request.request_id | keyops.lifecycle.code] }}"
      changed_when: true

- name: Put the keys into a folder
  ansible.builtin.import_playbook: keyops.lifecycle.recover
  vars:
    keyops_host: files1
    keyops_request_id: "{{ hostvars['files1'].keyops_request.request_id }}"
    keyops_recover_into:
      folder: "{{ scenario_folder }}/hosts/files1/recovered"

- name: Read the letter
  hosts: files1
  gather_facts: false
  tasks:
    - name: All three generations of the key must be back, by the new agents
      ansible.builtin.assert:
        that:
          - __keyops_recovery.results | length == 3
          - __keyops_recovery.results | map(attribute='agents') | map('sort') | unique == [['emil', 'fritz']]
        fail_msg: "{{ __keyops_recovery | to_nice_yaml }}"
        quiet: true

    - name: Decrypt it with OpenSSL
      ansible.builtin.include_tasks: tasks/read_letter.yml
      vars:
        recovered: "{{ scenario_folder }}/hosts/files1/recovered"

- name: Open the keys without this software
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Check that the programs for the break-glass commands are available
      ansible.builtin.command:
        argv:
          - "{{ project_folder }}/tests/tools/needs"
          - "molecule-ten-years (only its break-glass commands)"
          - openssl-3.6
          - sqlite3
          - ssss
      register: programs
      changed_when: false
      failed_when: programs.rc not in [0, 3]  # 3: left out

    - name: Paste the commands of docs/break-glass.md
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - "{{ project_folder }}/tests/lib/manual/opened_alone.py"
          - "{{ keyops_vault.path }}"
          - mail1
          - "{{ scenario_folder }}/people/emil"
          - "{{ scenario_folder }}/people/gina"
      when:
        - programs.rc == 0
        - keyops_vault.path is defined  # those commands are for a file
      register: opened
      changed_when: false
      failed_when: opened.rc != 0 or opened.stdout_lines | sort != key_ids | sort
      vars:
        key_ids: "{{ hostvars['files1'].__keyops_recovery.results | map(attribute='key_id') }}"

- name: Let the escrow agency do it, when the owner does not exist any more
  ansible.builtin.import_playbook: escrow.yml
