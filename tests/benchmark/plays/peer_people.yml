# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: A PKCS#12 file for each person with community.crypto
  hosts: fleet
  gather_facts: false
  vars:
    bench_path: "{{ bench_directory }}/{{ item.id }}"
  tasks:
    - name: Generate keys
      community.crypto.openssl_privatekey:
        path: "{{ bench_path }}.key"
        type: ECC
        curve: secp256r1
      loop: "{{ bench_people }}"

    - name: Create CSRs
      community.crypto.openssl_csr:
        path: "{{ bench_path }}.csr"
        privatekey_path: "{{ bench_path }}.key"
        common_name: "{{ item.name }}"
        subject_alt_name: ["email:{{ item.email }}"]
        key_usage: [keyAgreement]
        key_usage_critical: true
        extended_key_usage: [emailProtection]
      loop: "{{ bench_people }}"

    - name: Issue certificates
      community.crypto.x509_certificate:
        path: "{{ bench_path }}.pem"
        csr_path: "{{ bench_path }}.csr"
        provider: ownca
        ownca_path: "{{ bench_ca }}.pem"
        ownca_privatekey_path: "{{ bench_ca }}.key"
        ownca_not_after: +365d
      loop: "{{ bench_people }}"

    - name: Write the files
      community.crypto.openssl_pkcs12:
        path: "{{ bench_path }}.p12"
        friendly_name: "{{ item.name }}"
        privatekey_path: "{{ bench_path }}.key"
        certificate_path: "{{ bench_path }}.pem"
        other_certificates: ["{{ bench_ca }}.pem"]
        passphrase: "{{ lookup('ansible.builtin.password', bench_path ~ '.password') }}"
        mode: "0600"
      loop: "{{ bench_people }}"
