# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Enable the secrets engine and the AppRole auth method
  keyops.lifecycle.vault_settings:
    vault: "{{ keyops_vault_admin }}"
    settings:
      - path: sys/mounts/{{ __keyops_vault_mount }}
        data:
          type: kv
          options:
            version: "2"
      # Each object has one version, and a write succeeds only if the object does not exist yet.
      - path: "{{ __keyops_vault_mount }}/config"
        data:
          cas_required: true
          max_versions: 1
          delete_version_after: 0s
      - path: sys/auth/{{ keyops_vault_auth_mount }}
        data:
          type: approle
      # The server silently limits the lifetime of secret IDs to this value.
      - path: sys/mounts/auth/{{ keyops_vault_auth_mount }}/tune
        at_least: true
        data:
          max_lease_ttl: "{{ keyops_vault_secret_id_ttl }}"
    readme: true
  register: __keyops_vault_engine
  vars:
    __keyops_vault_mount: "{{ keyops_vault_admin.mount | default('keyops') }}"
