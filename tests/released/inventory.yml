# SPDX-License-Identifier: GPL-3.0-or-later
# An inventory that was written for release a03f6f0, and the variables that it had then. /srv is a folder of the test's own.
---
all:
  vars:
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_remote_tmp: /srv/tmp
    keyops_state_dir: "/srv/{{ inventory_hostname }}/state"
    keyops_vault:
      path: /srv/vault.db
    keyops_minimum_threshold: 2
    keyops_recovery_groups:
      - name: security-office
        threshold: 2
        agents:
          - "{{ lookup('ansible.builtin.file', '/srv/agent-1/agent.yml') | from_yaml }}"
          - "{{ lookup('ansible.builtin.file', '/srv/agent-2/agent.yml') | from_yaml }}"
          - "{{ lookup('ansible.builtin.file', '/srv/agent-3/agent.yml') | from_yaml }}"
  children:
    fleet:
      hosts:
        mail1:
          keyops_keys:
            - key: /srv/mail1/encryption.key
              usage: key_transport
              algorithm: rsa-3072
              request:
                path: /srv/mail1/encryption.csr
                subject: CN=mail.example.com
                subject_alt_name: ["email:office@example.com"]
                extended_key_usage: [emailProtection]
            - key: /srv/mail1/signature.key
              usage: signature
              algorithm: ec-p256
              request:
                path: /srv/mail1/signature.csr
                subject: CN=mail.example.com
                extended_key_usage: [emailProtection]
          keyops_requester_key: /srv/mail1/signature.key
          keyops_requester_certificate: /srv/mail1/signature.pem
        files1:
          keyops_keys:
            - key: /srv/files1/files.key
              usage: key_agreement
              algorithm: ec-p384
            - key: /srv/files1/tunnel.key
              usage: key_agreement
              algorithm: x25519
