---
- name: Verify the hosts
  hosts: servers
  gather_facts: false
  vars:
    certtool: certtool
    file_owner: "{{ lookup('ansible.builtin.pipe', 'id -un') }}"
    file_group: "{{ lookup('ansible.builtin.pipe', 'id -gn') }}"
  tasks:
    - name: Judge the keys
      ansible.builtin.include_tasks: ../shared/verify_keys.yml

- name: Verify the certificate requests
  ansible.builtin.import_playbook: ../shared/verify_requests.yml

- name: Verify the vault
  ansible.builtin.import_playbook: ../shared/verify_vault.yml

- name: Verify the vault's file
  ansible.builtin.import_playbook: ../shared/verify_vault_file.yml

- name: Audit and report
  ansible.builtin.import_playbook: keyops.lifecycle.audit
  vars:
    keyops_hosts: servers
    keyops_audit_paths: ["{{ keys_folder }}"]
    keyops_audit_dir: "{{ scenario_folder }}/audit"
    keyops_audit_fail_at: critical
