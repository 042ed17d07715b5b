# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the policies and AppRoles
  keyops.lifecycle.vault_settings:
    vault: "{{ keyops_vault_admin }}"
    settings: "{{ lookup('ansible.builtin.template', 'settings.yml.j2') | from_yaml }}"
    secret_id_of: "{{ __keyops_vault_long_lived_roles | first | default(omit) }}"
  register: __keyops_vault_duties_result
  vars:
    # The secret IDs of all AppRoles except the destroyer's have the same lifetime.
    __keyops_vault_long_lived_roles: >-
      {{ (__keyops_vault_duties | reject('eq', 'destroyer') | list
          + keyops_vault_agents | map(attribute='agent_id') | map('regex_replace', '^', 'agent-') | list)
         | map('regex_replace', '^', 'auth/' ~ keyops_vault_auth_mount ~ '/role/' ~ keyops_vault_prefix ~ '-') | list }}

- name: Show the lifetime of secret IDs
  keyops.lifecycle._report:
    msg: >-
      {{ 'A new secret ID never expires.' if __keyops_vault_duties_result.secret_id_seconds == 0 else
         'A new secret ID is valid for %g %s.' % ((__keyops_vault_duties_result.secret_id_seconds / unit.value) | round(1), unit.key) }}
  vars:
    # The largest unit that the lifetime contains at least twice.
    unit: >-
      {{ {'days': 86400, 'hours': 3600, 'minutes': 60} | dict2items
         | selectattr('value', 'le', __keyops_vault_duties_result.secret_id_seconds / 2) | first | default({'key': 'seconds', 'value': 1}) }}
  when: __keyops_vault_duties_result.secret_id_seconds is not none
