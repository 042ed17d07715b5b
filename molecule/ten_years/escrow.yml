---
# As docs/reference/vault.md says, from the deposit to the release.
- name: Make the keys of both sides
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Make a key and a certificate for the owner's deposits, and for the agency's receipts
      ansible.builtin.command:
        argv: "{{ ['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes'] + files }}"
        chdir: "{{ scenario_folder }}/agency"
        creates: "{{ item }}.pem"
      vars:
        files: [-subj, "/CN={{ item }}", -keyout, "{{ item }}.key", -out, "{{ item }}.pem"]
      loop: [owner, agency]

- name: Deposit
  ansible.builtin.import_playbook: keyops.lifecycle.agents

- name: Lose the owner
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Remove all but the agency's folder, its agents and the letter
      ansible.builtin.file:
        path: "{{ scenario_folder }}/{{ item }}"
        state: absent
      loop: "{{ ['vault', 'hosts', 'office', 'notary', 'agency/owner.key'] + groups['later_generations'] | map('regex_replace', '^', 'people/') }}"

- name: Release from the deposit
  hosts: localhost
  gather_facts: false
  vars:
    agency_folder: "{{ scenario_folder }}/agency"
  tasks:
    - name: Make a machine that has the deposit and nothing else
      ansible.builtin.copy:
        content: "{{ {'all': {'vars': variables, 'hosts': {'release1': {'ansible_connection': 'local'}}}} | to_nice_yaml }}"
        dest: "{{ agency_folder }}/inventory.yml"
        mode: "0600"
      vars:
        variables:
          keyops_vault: {path: "{{ agency_folder }}/deposit.db"}
          keyops_state_dir: "{{ agency_folder }}/state"
          ansible_python_interpreter: "{{ ansible_playbook_python }}"

    - name: Verify the deposit
      ansible.builtin.include_tasks: tasks/run.yml
      vars:
        typed:
          - verify_deposit
          - -e
          - "{{ {'keyops_deposit_file': agency_folder ~ '/deposit.db', 'keyops_depositor_certificate': 'owner.pem',
                 'keyops_deposit_receipt': agency_folder ~ '/receipt', 'keyops_deposit_key': agency_folder ~ '/agency.key'} | to_json }}"

    - name: Ask for the keys
      ansible.builtin.include_tasks: tasks/run.yml
      vars:
        typed: "{{ ['request', '-e', asked | to_json] }}"
        asked:
          keyops_host: release1
          keyops_key_owner: mail1
          keyops_request_all: true
          keyops_reason: court order 7 AZ 12

    - name: Note the request ID
      ansible.builtin.set_fact:
        request_id: "{{ said.stdout | regex_search('Request ID: ([0-9a-f]{64})', '\\1') | first }}"

    - name: Answer the letters as the agency's agents
      ansible.builtin.command:
        argv: "{{ people + ['answer', agency_folder ~ '/letters/outbox', request_id | keyops.lifecycle.code] }}"
      changed_when: true

- name: Put the keys into a folder
  hosts: localhost
  gather_facts: false
  vars:
    agency_folder: "{{ scenario_folder }}/agency"
    released: "{{ agency_folder }}/released"
  tasks:
    - name: Recover
      ansible.builtin.include_tasks: tasks/run.yml
      vars:
        typed: "{{ ['recover', '-e', recovering | to_json] }}"
        recovering:
          keyops_host: release1
          keyops_request_id: "{{ request_id }}"
          keyops_recover_into: {folder: "{{ released }}"}

    - name: Read the letter
      ansible.builtin.include_tasks: tasks/read_letter.yml
      vars:
        recovered: "{{ released }}"
