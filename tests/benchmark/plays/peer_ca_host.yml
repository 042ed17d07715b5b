# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Keys, CSRs and certificates with community.crypto, signed on the CA's host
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
        return_content: true
        force: "{{ bench_renew | default(false) }}"
      loop: "{{ bench_keys }}"
      register: bench_requests

    # The CA's host keeps each certificate, which saves the task that would fetch it for x509_certificate_pipe.
    - name: Issue certificates
      community.crypto.x509_certificate:
        path: "{{ bench_ca }}-{{ item.item.name }}.pem"
        csr_content: "{{ item.csr }}"
        provider: ownca
        ownca_path: "{{ bench_ca }}.pem"
        ownca_privatekey_path: "{{ bench_ca }}.key"
        ownca_not_after: +90d
        return_content: true
        force: "{{ bench_renew | default(false) }}"
      delegate_to: "{{ bench_ca_host }}"
      loop: "{{ bench_requests.results }}"
      loop_control:
        label: "{{ item.item.name }}"
      register: bench_certificates

    - name: Install certificates
      ansible.builtin.copy:
        dest: "{{ item.item.item.path }}.pem"
        content: "{{ item.certificate }}"
        mode: "0644"
      loop: "{{ bench_certificates.results }}"
      loop_control:
        label: "{{ item.item.item.name }}"
      notify: "{{ bench_handlers | default([]) }}"

  handlers:
    - name: Reload nginx
      ansible.builtin.service:
        name: nginx
        state: reloaded
