# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Production and staging, each with its vault. The test sets site_dir, the agents and the interpreter.
all:
  vars:
    ansible_connection: local
    host_dir: "{{ site_dir }}/{{ inventory_hostname }}"
    keyops_state_dir: "{{ host_dir }}/state"
    keyops_audit_paths: ["{{ host_dir }}"]
    keyops_vault: {path: "{{ site_dir }}/vaults/production.db", create: true}
    keyops_issuer:
      authority: {key: "{{ ca_key }}", certificate: "{{ ca_certificate }}"}
    tls_key:
      key: "{{ host_dir }}/www.key"
      usage: authentication
      algorithm: ec-p256
      request: {path: "{{ host_dir }}/www.csr", subject: "CN={{ inventory_hostname }}.example.com", extended_key_usage: [serverAuth]}
  children:
    databases:
      hosts:
        db1:
    production:
      hosts:
        web1:
          is_obsolete: true
          keyops_keys: ["{{ tls_key }}"]
    staging:
      vars:
        keyops_vault: {path: "{{ site_dir }}/vaults/staging.db", create: true}
      hosts:
        stage1:
          keyops_keys:
            - "{{ tls_key }}"
            - {key: "{{ host_dir }}/mail.key", usage: key_agreement, algorithm: ec-p256}
