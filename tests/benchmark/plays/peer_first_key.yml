# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: The README's first key with community.crypto
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Generate the key
      community.crypto.openssl_privatekey:
        path: "{{ bench_path }}.key"
        type: ECC
        curve: secp256r1

    - name: Create the CSR
      community.crypto.openssl_csr_pipe:
        privatekey_path: "{{ bench_path }}.key"
        common_name: "{{ bench_name }}"
        subject_alt_name: ["DNS:{{ bench_name }}", "IP:{{ bench_address }}"]
        key_usage: [digitalSignature]
        key_usage_critical: true
        extended_key_usage: [serverAuth]
      register: bench_request

    - name: Sign the certificate
      community.crypto.x509_certificate:
        path: "{{ bench_path }}.pem"
        privatekey_path: "{{ bench_path }}.key"
        csr_content: "{{ bench_request.csr }}"
        provider: selfsigned
      notify: Reload nginx

  handlers:
    - name: Reload nginx
      ansible.builtin.service:
        name: nginx
        state: reloaded
