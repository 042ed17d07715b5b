---
- name: Make the folders of the local hosts and of the agents
  hosts: servers:agents
  gather_facts: false
  tasks:
    - name: Make the folders
      ansible.builtin.file:
        path: "{{ item }}"
        state: directory
        mode: "0700"
      loop: "{{ [host_folder, keys_folder] if inventory_hostname in groups['servers'] else [agent_folder] }}"

- name: Make the vault's folder
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Make the folder
      ansible.builtin.file:
        path: "{{ sqlite_vault.path | dirname }}"
        state: directory
        mode: "0700"
