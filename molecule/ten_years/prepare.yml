---
- name: Enrol all who will ever be agents
  ansible.builtin.import_playbook: ../shared/enrol_agents.yml

- name: Give each agent what an agent has
  hosts: agents
  gather_facts: false
  tasks:
    - name: Write the file for its playbooks
      ansible.builtin.copy:
        content: "{{ known | to_nice_yaml }}"
        dest: "{{ agent_folder }}/approve.yml"
        mode: "0600"
      vars:
        known:
          keyops_vault: "{{ keyops_vault }}"
          keyops_agent: "{{ inventory_hostname }}"
          keyops_agent_dir: "{{ agent_folder }}"
          keyops_agent_passphrase: "{{ lookup('ansible.builtin.file', agent_folder ~ '/passphrase') }}"
          keyops_approve_without_asking: true
      no_log: true

    - name: Enrol with a card instead
      ansible.builtin.command:
        argv: "{{ people + ['enrol-card'] }}"
      changed_when: true
      when: inventory_hostname == 'dora' and lookup('ansible.builtin.env', 'TEN_YEARS_CARD') | length > 0

- name: Found the recovery groups
  hosts: first_generation:agency
  gather_facts: false
  tasks:
    - name: Put the agent into its group
      ansible.builtin.copy:
        src: "{{ agent_folder }}/agent.yml"
        dest: "{{ scenario_folder }}/{{ 'notary' if inventory_hostname in groups['agency'] else 'office' }}/{{ inventory_hostname }}.yml"
        mode: "0600"
