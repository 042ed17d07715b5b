---
- name: Protect a volume and the backups of a host
  hosts: host1
  gather_facts: false
  roles:
    - role: keyops.lifecycle.prepare
    - role: keyops.lifecycle.provision
  tasks:
    - name: Encrypt a backup to the recipient that provision returned
      ansible.builtin.command:
        argv: [age, --recipient, "{{ ansible_facts.keyops_age_recipients['/etc/backup-keys.txt'] | first }}", --output, backup.age, ledger.txt]
        chdir: "{{ work_folder }}"
      changed_when: true
      delegate_to: localhost
