# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Write agent.yml
  ansible.builtin.copy:
    content: |
      name: {{ keyops_agent }}
      encryption_certificate: |
        {{ keyops_agent_certified.results[1].certificate | trim | indent(2) }}
      signing_certificate: |
        {{ keyops_agent_certified.results[0].certificate | trim | indent(2) }}
      {% if keyops_agent_wrapping_key %}
      wrapping_certificate: |
        {{ keyops_agent_certified.results[2].certificate | trim | indent(2) }}
      {% endif %}
      {% if __keyops_agent_post_quantum.results | default([]) | length > 0 %}
      post_quantum_certificate: |
        {{ __keyops_agent_post_quantum.results[1].certificate | trim | indent(2) }}
      {% endif %}
    dest: "{{ keyops_agent_dir }}/agent.yml"
    mode: "0644"

- name: Record the URIs of the keys on the card
  ansible.builtin.copy:
    content: |
      # The playbooks for agents use these keys. The PIN is not here.
      {{ __keyops_agent_card_locations | to_nice_yaml(width=1000) }}
    dest: "{{ keyops_agent_dir }}/places.yml"
    mode: "0600"
  vars:
    __keyops_agent_card_locations:
      keyops_agent_encryption_key: "{{ keyops_agent_encryption_key }}"
      keyops_agent_encryption_algorithm: "{{ keyops_agent_encryption_algorithm }}"
      keyops_agent_signing_key: "{{ keyops_agent_signing_key }}"
      keyops_agent_signing_algorithm: "{{ keyops_agent_signing_algorithm }}"
      keyops_agent_wrapping_key: "{{ keyops_agent_wrapping_key }}"
      keyops_agent_wrapping_algorithm: "{{ keyops_agent_wrapping_algorithm }}"
      keyops_agent_post_quantum_key: "{{ keyops_agent_post_quantum_key }}"
  when: __keyops_agent_key_locations | select('match', keyops_agent_on_card) | length > 0
