---
# With another token in the place of the one that was lost.
- name: Ask for the keys that were archived
  ansible.builtin.import_playbook: keyops.lifecycle.request
  vars:
    keyops_host: station
    keyops_reason: its token was lost
    keyops_request_places: "{{ [folder ~ '/station/mail.key'] + ([token ~ ';object=agree' ~ from] if gives_out else []) }}"

- name: Approve
  hosts: agents
  gather_facts: false
  tasks:
    - name: Write down what the agent types
      ansible.builtin.copy:
        content: "{{ typed | to_json }}"
        dest: "{{ keyops_agent_dir }}/typed.json"
        mode: "0600"
      vars:
        typed:
          keyops_agent: "{{ keyops_agent }}"
          keyops_agent_dir: "{{ keyops_agent_dir }}"
          keyops_agent_passphrase: "{{ keyops_agent_passphrase }}"
          keyops_agent_encryption_algorithm: "{{ keyops_agent_encryption_algorithm }}"
          keyops_agent_wrapping_algorithm: "{{ keyops_agent_wrapping_algorithm }}"
          keyops_state_dir: "{{ keyops_state_dir }}"
          keyops_vault: "{{ keyops_vault }}"
          keyops_request_id: "{{ hostvars.station.keyops_request.request_id }}"
          keyops_expected_owner: station
          keyops_approve_without_asking: true

    # A process of its own, without this inventory: an agent approves for itself. To enrol again changes no key, and nobody
    # says again where they are.
    - name: Enrol again, and approve
      ansible.builtin.command:
        argv: [ansible-playbook, keyops.lifecycle.enrol, keyops.lifecycle.approve, -e, "@{{ keyops_agent_dir }}/typed.json"]
      environment: "{{ own_environment | default({}) }}"
      changed_when: true

- name: Put them back
  ansible.builtin.import_playbook: keyops.lifecycle.recover
  vars:
    keyops_host: station
    keyops_request_id: "{{ hostvars.station.keyops_request.request_id }}"

- name: Make the other keys anew, and bring in what was made elsewhere
  ansible.builtin.import_playbook: keyops.lifecycle.issue_cards
