# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Sign on the CA's host
  ansible.builtin.include_tasks: sign_batch.yml
  when: "'host' in __keyops_ca"

- name: Sign on the controller, as the user who runs the play
  ansible.builtin.include_tasks: sign_batch.yml
  vars:
    ansible_connection: local  # an inventory may list localhost without it
    ansible_become: false  # overrides the inventory's variable, which the keyword does not
  when: "'host' not in __keyops_ca"

- name: Keep the replies for the other hosts
  ansible.builtin.set_fact:
    __keyops_batch_replies: >-
      {{ __keyops_batch_replies | combine(dict(__keyops_batch.requests | zip_longest(
           __keyops_ca_result.results | default([]), fillvalue=__keyops_ca_failure))) }}
  vars:
    __keyops_ca_failure:
      issued: null
      error_class: "{{ __keyops_ca_result.error_class | default('HostError') }}"
      error: "the CA on {{ __keyops_ca.host | default('the controller') }} cannot sign: {{ __keyops_ca_result.msg | default('') }}"
