# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For the roles that generate and archive keys: a key that this role has delivered and removed is no longer expected on the host.
- name: Find the keys that were already delivered
  keyops.lifecycle.key_export_info:
    keys: "{{ keyops_exports | keyops.lifecycle.exported_keys }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_exported

- name: Record the delivered keys
  ansible.builtin.set_fact:
    __keyops_delivered_keys: "{{ __keyops_exported.results | selectattr('state', 'eq', 'delivered') | map(attribute='key') | list }}"
