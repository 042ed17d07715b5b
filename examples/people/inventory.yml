---
all:
  hosts:
    station:
      ansible_host: station.example.com
      ansible_become: true
  vars:
    keyops_vault:
      path: "{{ lookup('ansible.builtin.env', 'HOME') }}/people-vault/vault.db"
    keyops_recovery_groups:
      - name: office
        threshold: 2
        agents: "{{ lookup('keyops.lifecycle.agents', 'agents') }}"
    # The server is the one in BAO_ADDR and BAO_CACERT.
    pki_login:
      backend: openbao
      auth_method: approle
      role_id: "{{ lookup('ansible.builtin.env', 'ISSUER_ROLE_ID', default=undef()) }}"
      secret_id: "{{ lookup('ansible.builtin.env', 'ISSUER_SECRET_ID', default=undef()) }}"
