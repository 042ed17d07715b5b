---
- name: Change the agents
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Add the new agent to the inventory
      ansible.builtin.copy:
        src: "{{ hostvars[joining].agent_folder }}/agent.yml"
        dest: "{{ scenario_folder }}/office/{{ joining }}.yml"
        mode: "0600"

    - name: Remove the agent who leaves
      ansible.builtin.file:
        path: "{{ scenario_folder }}/office/{{ leaving }}.yml"
        state: absent
      when: leaving is defined

    - name: Lose the agent's keys, which the inventory notices
      ansible.builtin.file:
        path: "{{ hostvars[leaving].agent_folder }}"
        state: absent
      when: is_lost | default(false)

    - name: Repeat the playbook agents, and answer its letters
      ansible.builtin.command:
        argv: "{{ people + ['converge'] }}"
      changed_when: true
