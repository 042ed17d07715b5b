# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Enable an audit device if there is none
  keyops.lifecycle.vault_settings:
    # Audit devices apply to the whole server, and are visible only in its root namespace.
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

- name: Show the required server configuration
  keyops.lifecycle._fail:
    failures:
      - error_class: DeclarativeOnly
        msg: "{{ lookup('ansible.builtin.template', 'audit.hcl.j2') }}"
  when: __keyops_vault_audited.error_class | default('') == 'DeclarativeOnly'

- name: Fail if the credential cannot list audit devices
  keyops.lifecycle._fail:
    failures:
      - error_class: VaultForbidden
        msg: >-
          This credential cannot list the server's audit devices, which are visible only in the root namespace. Use a credential of the root
          namespace that may read sys/audit, or confirm with the server's administrator that a device exists and set keyops_vault_audit: false.
  when: __keyops_vault_audited.error_class | default('') == 'VaultForbidden'
