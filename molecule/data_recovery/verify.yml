---
- name: Judge what was recovered with other tools than ours
  hosts: story
  gather_facts: false
  tasks:
    - name: Verify the sealed folder with the commands of docs/reference/data-recovery.md
      ansible.builtin.command:
        argv:
          - sh
          - -c
          - "{{ page | regex_search('<!-- step: verify -->\n```sh\n((?:.|\n)*?)```', '\\1') | first }}"
      environment:
        FOLDER: "{{ keyops_data_folder }}"
        CERTIFICATE: "{{ keyops_requester_certificate }}"
      vars:
        page: "{{ lookup('ansible.builtin.file', project_folder ~ '/docs/reference/data-recovery.md') }}"
      register: verified
      changed_when: false
      failed_when: verified.rc != 0 or 'Verified OK' not in verified.stdout

    - name: Read the summary without the product
      ansible.builtin.slurp:
        path: "{{ keyops_data_folder }}/summary.json"
      register: envelope

    - name: Look at the folder
      ansible.builtin.find:
        paths: "{{ keyops_data_folder }}"
        recurse: true
        hidden: true
        file_type: any
      register: recovered

    - name: Look at what the host keeps of the request
      ansible.builtin.find:
        paths: /var/lib/keyops
        recurse: true
      register: state

    - name: The summary must tell the whole case, and nothing of the request be left
      ansible.builtin.assert:
        that:
          - summary.key_owner == keyops_data_owner
          - summary.host == inventory_hostname
          - summary.reason == keyops_reason
          - summary['keys'] | length == 3
          - summary['keys'] | map(attribute='agents') | unique == [['agent1', 'agent3']]
          - summary.sources | sum(attribute='items') == how_many_mails + 12 + 6
          - summary.failed == how_many_mails // 100 + 5
          - summary.inputs.files == (how_many_mails * 2) // 3 + 1 + 12 + 1
          - recovered.files | selectattr('isreg') | map(attribute='mode') | unique == ['0400']
          - recovered.files | selectattr('isdir') | map(attribute='mode') | unique == ['0700']
          - recovered.files | selectattr('isreg') | length == summary.outputs.files + 2
          - state.files | map(attribute='path') | select('search', '/requests/') | length == 0
        fail_msg: "{{ {'summary': summary, 'state': state.files | map(attribute='path')} | to_nice_yaml }}"
        quiet: true
      vars: &summary
        summary: "{{ (envelope.content | b64decode | from_json).payload | b64decode | from_json }}"

    - name: Read the event log
      keyops.lifecycle.lifecycle_log_info:
        vault: "{{ keyops_vault }}"
      register: log

    - name: The log must name the summary, and the run that came too early
      ansible.builtin.assert:
        that:
          - log.valid
          - told[-4:] == ['recover_data refused', 'approve success', 'approve success', 'recover_data success']
          - (envelope.content | b64decode | hash('sha256')) in log.events[-1].detail
          - summary.request_id in log.events[-1].detail
          - log.events[-1].on_keys | length == 3
        fail_msg: "{{ log | to_nice_yaml }}"
        quiet: true
      vars:
        <<: *summary
        told: "{{ log.events | map(attribute='action') | zip(log.events | map(attribute='outcome')) | map('join', ' ') | reject('eq', 'approve refused') }}"

    - name: Compare every mail and file, and look for the keys everywhere
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - "{{ project_folder }}/tests/lib/encrypted_data/recovered_mail.py"
          - "{{ scenario_folder }}"
          - data
          - "{{ inventory_hostname }}"
          - "{{ keyops_data_folder }}"
      delegate_to: localhost
      become: false
      changed_when: false
