# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Update the services
  ansible.builtin.include_role:
    name: keyops.lifecycle.services
    tasks_from: "{{ 'trust.yml' if __keyops_provisioned.has_trust_files is defined else 'update.yml' }}"
  vars:
    __keyops_trust_caller: provision
    __keyops_has_new_keys: "{{ __keyops_provisioned.services_outdated }}"
    __keyops_records_loaded: true
    __keyops_changed_keys: "{{ __keyops_provisioned.changed_keys }}"
  when: __keyops_provisioned.services_outdated | default(false) or __keyops_provisioned.has_trust_files is defined
