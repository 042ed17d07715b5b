---
- name: Enrol all who will ever be agents
  ansible.builtin.import_playbook: ../shared/enrol_agents.yml

- name: Give one agent a card, in that variant
  hosts: agents
  gather_facts: false
  tasks:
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
