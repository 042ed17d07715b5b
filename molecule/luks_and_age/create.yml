---
- name: Start the hosts and the vault
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start two SSH hosts
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/up", "2"]
      changed_when: true

    - name: Enrol the agents, start the vault, and encrypt a volume
      ansible.builtin.command:
        argv: "{{ office + ['create'] }}"
      changed_when: true

    # Only prepare installs cryptsetup on host1.
    - name: Give host1 the volume, and host2 the tools for a rescue
      ansible.builtin.shell:
        cmd: |
          set -eu
          {{ ssh }} host1 sudo dd of=/srv/volume.img bs=1M <volume.img
          {{ ssh }} host2 sudo apt-get install --yes -qq python3-pycryptodome cryptsetup-bin age
        chdir: "{{ work_folder }}"
      changed_when: true
