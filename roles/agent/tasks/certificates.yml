# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Certify the keys that have no certificates
  keyops.lifecycle.agent_certificates:
    signing_key: "{{ keyops_agent_signing_key }}"
    signing_key_passphrase: "{{ __keyops_agent_signing_passphrase }}"
    signing_key_pin: "{{ __keyops_agent_signing_pin }}"
    signing_request: "{{ keyops_agent_dir }}/signing.csr"
    signing_certificate: "{{ keyops_agent_dir }}/signing.pem"
    encryption_request: "{{ keyops_agent_dir }}/encryption.csr"
    encryption_certificate: "{{ keyops_agent_dir }}/encryption.pem"
    wrapping_request: "{{ keyops_agent_dir ~ '/wrapping.csr' if keyops_agent_wrapping_key else omit }}"
    wrapping_certificate: "{{ keyops_agent_dir ~ '/wrapping.pem' if keyops_agent_wrapping_key else omit }}"
    # Test now that the card can decrypt, and not only when a key must be recovered.
    encryption_key: "{{ keyops_agent_encryption_key if keyops_agent_encryption_key is match(keyops_agent_on_card) else omit }}"
    encryption_key_pin: "{{ __keyops_agent_card_pin | default(omit, true) if keyops_agent_encryption_key is match(__keyops_agent_wants_pin) else omit }}"
    wrapping_key: "{{ keyops_agent_wrapping_key if keyops_agent_wrapping_key is match(keyops_agent_on_card) else omit }}"
    wrapping_key_pin: "{{ __keyops_agent_card_pin | default(omit, true) if keyops_agent_wrapping_key is match(__keyops_agent_wants_pin) else omit }}"
    days: "{{ keyops_agent_days }}"
  register: keyops_agent_certified

- name: Generate the post-quantum key
  keyops.lifecycle.agent_post_quantum_key:
    key: "{{ keyops_agent_post_quantum_key }}"
    passphrase: "{{ keyops_agent_passphrase | default(omit, true) }}"
    algorithm: "{{ keyops_agent_post_quantum_algorithm }}"
    certificate: "{{ keyops_agent_dir }}/post-quantum.pem"
    signing_key: "{{ keyops_agent_signing_key }}"
    signing_key_passphrase: "{{ __keyops_agent_signing_passphrase }}"
    signing_key_pin: "{{ __keyops_agent_signing_pin }}"
    signing_certificate: "{{ keyops_agent_dir }}/signing.pem"
    days: "{{ keyops_agent_days }}"
    required: false
  register: __keyops_agent_post_quantum
  when: keyops_agent_post_quantum_key | length > 0
