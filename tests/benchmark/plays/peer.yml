# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Keys, CSRs and certificates with community.crypto
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Generate keys
      community.crypto.openssl_privatekey:
        path: "{{ item.path }}.key"
        type: ECC
        curve: secp256r1
        force: "{{ bench_renew | default(false) }}"
      loop: "{{ bench_keys }}"

    - name: Create CSRs
      community.crypto.openssl_csr:
        path: "{{ item.path }}.csr"
        privatekey_path: "{{ item.path }}.key"
        common_name: "{{ item.name }}"
        subject_alt_name: ["DNS:{{ item.name }}"]
        key_usage: ["{{ item.key_usage }}"]
        key_usage_critical: true
        force: "{{ bench_renew | default(false) }}"
      loop: "{{ bench_keys }}"

    - name: Issue certificates
      community.crypto.x509_certificate:
        path: "{{ item.path }}.pem"
        csr_path: "{{ item.path }}.csr"
        provider: ownca
        ownca_path: "{{ bench_ca }}.pem"
        ownca_privatekey_path: "{{ bench_ca }}.key"
        ownca_not_after: +90d
        force: "{{ bench_renew | default(false) }}"
      loop: "{{ bench_keys }}"
