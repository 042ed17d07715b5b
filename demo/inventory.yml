# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
all:
  vars:
    keyops_vault: {path: "{{ inventory_dir }}/vault/vault.db"}
    keyops_recovery_groups:
      - name: office
        threshold: 2                     # any two agents can recover a key
        agents: "{{ lookup('keyops.lifecycle.agents', inventory_dir ~ '/agents') }}"

    # Only for the demo: each host is a directory on this machine.
    host_dir: "{{ inventory_dir }}/{{ inventory_hostname }}"
    ansible_connection: local
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    keyops_state_dir: "{{ host_dir }}/state"
    keyops_audit_paths: ["{{ host_dir }}"]
    keyops_audit_crypttab: ""
  hosts:
    web1:
      keyops_issuer: self_signed
      keyops_keys:
        - key: "{{ host_dir }}/www.key"
          purpose: tls_server            # signs, so it is never archived
          names: [www.example.com]
    mail1:
      keyops_issuer:
        authority: {key: "{{ inventory_dir }}/ca/ca.key", certificate: "{{ inventory_dir }}/ca/ca.pem"}
      keyops_keys:
        - key: "{{ host_dir }}/mail.key"
          purpose: smime_encryption      # decrypts, so it is archived
          names: [office@example.com]
