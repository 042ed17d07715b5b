---
# An agent's host may set agent_options (for keyops-agent enrol), and for a card, card_pin and card_environment.
- name: Enrol each recovery agent on its own machine
  hosts: agents
  gather_facts: false
  vars:
    passphrase: "{{ lookup('ansible.builtin.password', agent_folder ~ '/passphrase', length=24) }}"
  tasks:
    - name: Enrol
      ansible.builtin.command:
        argv: "{{ [playbook_dir ~ '/../../tests/tools/keyops-agent', 'enrol', inventory_hostname, '--dir', agent_folder] + agent_options | default([]) }}"
        stdin: "{{ card_pin if card_pin is defined else [passphrase, passphrase] | join('\n') }}"
        creates: "{{ agent_folder }}/agent.yml"
      environment: "{{ card_environment | default({}) }}"
