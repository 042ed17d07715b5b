# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Generate the key
  keyops.lifecycle.private_key:
    keys:
      - key: "{{ bench_path }}.key"
        usage: "{{ bench_usage }}"
        algorithm: ec-p256
    vault: "{{ bench_vault }}"
    state_dir: "{{ bench_state_dir }}"

- name: Archive the key
  keyops.lifecycle.key_archive:
    keys:
      - key: "{{ bench_path }}.key"
    key_owner: "{{ bench_name }}"
    recovery_groups: "{{ bench_groups }}"
    vault: "{{ bench_vault }}"
    state_dir: "{{ bench_state_dir }}"

- name: Create the CSR
  keyops.lifecycle.csr:
    keys:
      - key: "{{ bench_path }}.key"
        path: "{{ bench_path }}.csr"
        subject: CN={{ bench_name }}
        subject_alt_name: ["DNS:{{ bench_name }}"]
    vault: "{{ bench_vault }}"
    state_dir: "{{ bench_state_dir }}"

- name: Issue and install the certificate
  keyops.lifecycle.key_certificate:
    keys:
      - key: "{{ bench_path }}.key"
        path: "{{ bench_path }}.csr"
        certificate: "{{ bench_path }}.pem"
        issuer: "{{ bench_issuer }}"
    vault: "{{ bench_vault }}"
    state_dir: "{{ bench_state_dir }}"
