---
- name: Start the hosts and the vault
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start two SSH hosts
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/up", "2"]
      changed_when: true

    - name: Enrol the agents, start the vault, and create the keys of the CA and the help desk
      ansible.builtin.command:
        argv: "{{ office + ['create'] }}"
      changed_when: true

    # Other scenarios run the role prepare.
    - name: Install the library that the station needs to archive keys
      ansible.builtin.command:
        argv: [ssh, -F, "{{ ssh_config }}", host1, sudo apt-get install --yes -qq python3-pycryptodome]
      changed_when: true
