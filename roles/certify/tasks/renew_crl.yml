# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Renew the CRL on the CA's host
  ansible.builtin.include_tasks: renew_crl_at_ca.yml
  when: "'host' in __keyops_ca"

- name: Renew the CRL on the controller, as the user who runs the play
  ansible.builtin.include_tasks: renew_crl_at_ca.yml
  vars:
    ansible_connection: local  # an inventory may list localhost without it
    ansible_become: false  # overrides the inventory's variable, which the keyword does not
  when: "'host' not in __keyops_ca"

- name: Keep the CA's reply for the other hosts
  ansible.builtin.set_fact:
    __keyops_crl_replies: "{{ __keyops_crl_replies | default({}) | combine({__keyops_crl_renewal.ca: __keyops_crl_failures}) }}"
  vars:
    __keyops_crl_failures: "{{ [__keyops_crl_failure] if __keyops_crl_result.msg is defined else [] }}"
    __keyops_crl_failure:
      error_class: "{{ __keyops_crl_result.error_class | default('HostError') }}"
      msg: >-
        the CA {{ __keyops_ca.certificate }} on {{ __keyops_ca.host | default('the controller') }} cannot renew its CRL:
        {{ __keyops_crl_result.msg | default('') }}
