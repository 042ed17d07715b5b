# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Check mode submits no CSR, so this gives the error with which a real run would fail.
- name: Look for each CA's certificate on its host
  ansible.builtin.stat:
    path: "{{ __keyops_unchecked_ca.certificate }}"
    follow: true
    get_attributes: false
    get_checksum: false
    get_mime: false
  delegate_to: "{{ __keyops_unchecked_ca.host }}"
  loop: "{{ __keyops_provisioned.unchecked_cas }}"
  loop_control:
    loop_var: __keyops_unchecked_ca
    label: "{{ __keyops_unchecked_ca.certificate }}"
  register: __keyops_ca_files
  failed_when: false  # the next task names the keys
  ignore_unreachable: true

- name: Fail for the keys whose CA is missing
  keyops.lifecycle._fail:
    failures:
      - error_class: "{{ 'HostError' if __keyops_ca_files is unreachable else 'FileMissing' }}"
        msg: >-
          {%- for found in __keyops_ca_files.results if not found.stat.exists | default(false) -%}
          {%- set ca = found['__keyops_unchecked_ca'] -%}
          No certificate for {{ ca.needed_by | join(', ') }}: the CA on {{ ca.host }} cannot sign:
          {{ found.msg | default('the CA certificate ' ~ ca.certificate ~ ' does not exist: ' ~ ca.obstacle) }}{{ '' if loop.last else '. ' }}{%- endfor -%}
  register: __keyops_missing_cas
  when: false in __keyops_ca_files.results | map(attribute='stat.exists', default=false) | list
