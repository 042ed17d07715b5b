---
# The hosts themselves (group `fleet`) come from tests/fleet/up, and the files in work_folder from office.py.
all:
  vars:
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    work_folder: "{{ scenario_folder }}/work"
    office: ["{{ ansible_playbook_python }}", "{{ project_folder }}/molecule/luks_and_age/office.py", "{{ work_folder }}"]
    ssh: ssh -F {{ project_folder | quote }}/.build/fleet-luks/ssh_config
    ledger: "{{ lookup('ansible.builtin.file', work_folder ~ '/ledger.txt') }}"
    keyops_strict: true
    keyops_vault: "{{ (lookup('ansible.builtin.file', work_folder ~ '/vaults.json') | from_json).operator }}"
    keyops_recovery_groups: "{{ lookup('ansible.builtin.file', work_folder ~ '/groups.json') | from_json }}"
  hosts:
    localhost:
      ansible_connection: local
      ansible_python_interpreter: "{{ ansible_playbook_python }}"
      ansible_remote_tmp: "{{ scenario_folder }}/tmp"
    host1:
      ansible_become: true
      keyops_disks:
        - device: /srv/volume.img
          passphrase: "{{ lookup('ansible.builtin.file', work_folder ~ '/passphrase') }}"
      keyops_keys:
        - key: /etc/backup-keys.txt
          usage: key_agreement
          format: age
    host2:
      ansible_become: true
