# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The variables may name a key in any store by its URI, and give a certificate as PEM text. The user manages those.
- name: Prepare the requester's key and certificate files
  when:
    - keyops_requester_key is not match('[A-Za-z0-9]+:')
    - keyops_requester_certificate.startswith('/')
  block:
    - name: Look for the requester's signing key
      ansible.builtin.stat:
        path: "{{ keyops_requester_key }}"
        get_checksum: false
        get_mime: false
      register: __keyops_requester_found

    - name: Generate the requester's signing key
      keyops.lifecycle.private_key:
        keys:
          - key: "{{ keyops_requester_key }}"
            passphrase: "{{ keyops_requester_passphrase | default(omit) }}"
            usage: signature
            algorithm: ec-p256
        state_dir: "{{ keyops_state_dir | default(omit) }}"
        policy: null  # overrides module_defaults: no policy may stop a recovery
      when: not __keyops_requester_found.stat.exists

    - name: Ensure that the requester's certificate is valid
      keyops.lifecycle.requester_certificate:
        key: "{{ keyops_requester_key }}"
        passphrase: "{{ keyops_requester_passphrase | default(omit) }}"
        certificate: "{{ keyops_requester_certificate }}"
        name: "{{ inventory_hostname }} recovery"
      register: __keyops_requester_certified
