---
- name: Enrol the agents
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Enrol
      ansible.builtin.include_role:
        name: keyops.lifecycle.agent
      vars:
        keyops_agent: "{{ agent }}"
        keyops_agent_dir: "{{ leak_base }}/agents/{{ agent }}"
        keyops_state_dir: "{{ leak_base }}/agents/{{ agent }}/state"
        keyops_agent_encryption_algorithm: "{{ leak_agents[agent].algorithm }}"
        keyops_agent_passphrase: "{{ leak_agents[agent].passphrase }}"
      loop: "{{ leak_agents | list }}"
      loop_control:
        loop_var: agent

- name: Prepare the hosts
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Install what the modules need
      ansible.builtin.include_role:
        name: keyops.lifecycle.prepare

    - name: Make the folder of the keys
      ansible.builtin.file:
        path: /etc/keyops
        state: directory
        mode: "0755"
