# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Provision the hosts' keys
  ansible.builtin.import_playbook: keyops.lifecycle.provision
  when: manage_keys | default(true)
  tags: [keys]

- name: Provision the key of the billing team, which has its own vault
  ansible.builtin.import_playbook: keyops.lifecycle.provision
  vars:
    keyops_hosts: staging
    keyops_vault: {path: "{{ site_dir }}/vaults/billing.db", create: true}
    keyops_audit_accepted:
      - id: host-has-another-vault
        host: stage1
        place: "{{ site_dir }}/vaults/billing.db"
        reason: The billing team has its own vault
        expires: "{{ '%Y-%m-%d' | strftime(now().timestamp() | int + 30 * 86400) }}"
    keyops_keys:
      - {key: "{{ host_dir }}/billing.key", usage: key_agreement, algorithm: ec-p256}
  tags: [keys, billing]

- name: Retire the old web server
  ansible.builtin.import_playbook: keyops.lifecycle.retire_host
  vars:
    keyops_host: web1
    keyops_reason: replaced
  when: is_obsolete
  tags: [never, retire]

- name: Configure the databases
  hosts: databases
  gather_facts: false
  tags: [databases]
  tasks:
    - name: Write the configuration
      ansible.builtin.copy:
        content: "port = 5432\n"
        dest: "{{ host_dir }}/database.conf"
        mode: "0600"
