# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Look for an audit device, and enable one where there is none
  keyops.lifecycle.vault_settings:
    # Audit devices are the whole server's and are known in its root namespace only.
    vault: "{{ keyops_vault_admin | combine({'namespace': ''}) }}"
    settings:
      - path: sys/audit/{{ keyops_vault_prefix }}
        any_will_do: true
        data:
          type: file
          options:
            file_path: "{{ keyops_vault_audit_file }}"
  register: __keyops_vault_audited
  failed_when:
    - __keyops_vault_audited is failed
    - __keyops_vault_audited.error_class | default('') not in ['DeclarativeOnly', 'VaultForbidden']

- name: Say how the server wants it
  ansible.builtin.fail:
    msg: "{{ lookup('ansible.builtin.template', 'audit.hcl.j2') }}"
  when: __keyops_vault_audited.error_class | default('') == 'DeclarativeOnly'

- name: Say who can look
  ansible.builtin.fail:
    msg: >-
      This credential may not look at the server's audit devices, which are known in its root namespace only. Ask its
      administrator whether there is one, and go on with keyops_vault_audit: false; or give a credential of the root
      namespace that may read sys/audit.
  when: __keyops_vault_audited.error_class | default('') == 'VaultForbidden'
