---
- name: Give the agent with a card its card
  hosts: agent3
  gather_facts: false
  tasks:
    - name: Make its folder
      ansible.builtin.file:
        path: "{{ agent_folder }}/tokens"
        state: directory
        mode: "0700"

    - name: Tell SoftHSM where the card is
      ansible.builtin.copy:
        content: |
          directories.tokendir = {{ agent_folder }}/tokens
          log.level = ERROR
        dest: "{{ card_environment.SOFTHSM2_CONF }}"
        mode: "0600"

    - name: Initialise the card
      keyops.lifecycle.hsm_token:
        tokens:
          - uri: "{{ card }}{{ card_library }}"
            so_pin: "{{ lookup('ansible.builtin.password', agent_folder ~ '/so-pin', length=8) }}"
            pin: "{{ card_pin }}"
        state_dir: "{{ agent_folder }}/state"
        vault: null  # an agent's card is not a host's token
      environment: "{{ card_environment }}"

- name: Enrol the agents
  ansible.builtin.import_playbook: ../shared/enrol_agents.yml
