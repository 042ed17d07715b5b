---
# Ansible reads every file in the inventory directory as an inventory, so the agents' files are outside it.
keyops_recovery_groups:
  - name: office
    threshold: 2
    agents: "{{ lookup('keyops.lifecycle.agents', 'agents') }}"

# The server is the one in BAO_ADDR and BAO_CACERT. Each playbook uses only the login of its duty.
keyops_vault:
  backend: openbao
  auth_method: approle
  logins:
    archiver:
      role_id: "{{ lookup('ansible.builtin.env', 'ARCHIVER_ROLE_ID', default=undef()) }}"
      secret_id: "{{ lookup('ansible.builtin.env', 'ARCHIVER_SECRET_ID', default=undef()) }}"
    restorer:
      role_id: "{{ lookup('ansible.builtin.env', 'RESTORER_ROLE_ID', default=undef()) }}"
      secret_id: "{{ lookup('ansible.builtin.env', 'RESTORER_SECRET_ID', default=undef()) }}"
    auditor:
      role_id: "{{ lookup('ansible.builtin.env', 'AUDITOR_ROLE_ID', default=undef()) }}"
      secret_id: "{{ lookup('ansible.builtin.env', 'AUDITOR_SECRET_ID', default=undef()) }}"

# For the playbook agents, stolen keys and retired hosts.
keyops_officer_vault:
  backend: openbao
  auth_method: approle
  role_id: "{{ lookup('ansible.builtin.env', 'MIGRATOR_ROLE_ID', default=undef()) }}"
  secret_id: "{{ lookup('ansible.builtin.env', 'MIGRATOR_SECRET_ID', default=undef()) }}"

# This login obtains and revokes certificates.
pki_login:
  backend: openbao
  auth_method: approle
  role_id: "{{ lookup('ansible.builtin.env', 'ISSUER_ROLE_ID', default=undef()) }}"
  secret_id: "{{ lookup('ansible.builtin.env', 'ISSUER_SECRET_ID', default=undef()) }}"

key_dir: /etc/keyops
