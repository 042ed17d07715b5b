#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Configure a vault server for the archive."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_settings
short_description: "Internal: Configure a vault server for the archive"
version_added: 1.0.0
description:
  - Runs on the controller only. Reads each setting, compares the given fields with what the server has, and writes
    those settings that differ.
  - Requires O(vault.backend=openbao) and the credential of a server administrator in O(vault).
  - The role P(keyops.lifecycle.vault#role) uses this module to create the mount, the policies and the logins.
options:
  settings:
    description: The settings, in the order in which they are applied.
    type: list
    elements: dict
    required: true
    suboptions:
      path:
        description:
          - Path of the setting in the server's API, without C(/v1/).
          - It must be below C(sys/policies/acl/), C(sys/mounts/), C(sys/auth/), C(sys/audit/) or C(auth/), or be
            C(config) below O(vault.mount), which must not be below C(sys), C(auth), C(identity) or C(cubbyhole).
            Objects of the archive cannot be reached.
          - Paths that create, reveal or revoke tokens and credentials are rejected. These are C(auth/token/) except
            C(auth/token/roles/), and every path below C(auth/) whose last or second-to-last component is C(login) or
            C(role-id), or begins with C(lookup), C(renew), C(revoke), C(create), C(secret-id) or C(accessor).
        type: str
        required: true
      data:
        description:
          - The fields and their values. Other fields are not changed.
          - Existing mounts, auth methods and audit devices below C(sys/mounts/), C(sys/auth/) and C(sys/audit/) cannot
            be changed. The task fails if one differs.
          - Required if O(settings[].state=present).
        type: dict
      secret:
        description:
          - Names of those fields in O(settings[].data) whose values are never shown.
          - A secret field that the server does not return is not compared. It is written when the setting is new, or
            another field of it differs.
        type: list
        elements: str
        default: []
      state:
        description:
          - V(absent) removes the setting. Only policies and the roles of an auth method can be removed, so that a
            mistake cannot delete an archive, an auth method or an audit device.
        type: str
        choices: [present, absent]
        default: present
      any_will_do:
        description:
          - For a path below C(sys/audit/), accept any existing audit device, regardless of its name and options.
        type: bool
        default: false
      at_least:
        description:
          - For a path that ends with C(/tune), treat the values as minimum durations, and accept longer ones.
        type: bool
        default: false
  secret_id_of:
    description:
      - An AppRole, such as V(auth/approle/role/keyops-archiver), whose effective secret ID lifetime is checked. The
        server silently limits that lifetime to the maximum lease TTL of the auth method.
      - After the settings are applied, a secret ID is created and immediately revoked, without being returned. The task
        fails if its lifetime is shorter than the AppRole specifies. No secret ID is created in check mode.
    type: str
  readme:
    description:
      - After the settings are applied, also write the instructions for decrypting a key without this software to the
        secret C(README) of the engine at O(vault.mount), one field per page. Pages from a newer release are kept.
      - If the credential lacks permission for this, the run fails at its end.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Restrict the archiver's login to two machines
  keyops.lifecycle.vault_settings:
    vault:
      backend: openbao
      url: https://vault.example.com:8200
      token: "{{ administrators_token }}"
    settings:
      - path: auth/approle/role/keyops-archiver
        data:
          token_policies: [keyops-archiver]
          token_ttl: 1h
          token_bound_cidrs: [192.0.2.10/32, 192.0.2.11/32]
"""

RETURN = r"""
results:
  description: One item per setting, in the order of O(settings), and one for O(readme).
  returned: success
  type: list
  elements: dict
  contains:
    path:
      description: The setting.
      type: str
      returned: success
    changed:
      description: Whether it was written or removed, or would be.
      type: bool
      returned: success
    existed:
      description: Whether the setting already existed on the server.
      type: bool
      returned: success
    fields:
      description: Names of the fields that differed.
      type: list
      elements: str
      returned: success
secret_id_seconds:
  description: >-
    Lifetime of a secret ID of O(secret_id_of) in seconds, or V(0) if unlimited. V(null) without that option, and in
    check mode.
  returned: success
  type: int
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "settings": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "options": {
            "path": {"type": "str", "required": True},
            "data": {"type": "dict"},
            "secret": {"type": "list", "elements": "str", "default": [], "no_log": False},
            "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
            "any_will_do": {"type": "bool", "default": False},
            "at_least": {"type": "bool", "default": False},
        },
    },
    "secret_id_of": {"type": "str", "no_log": False},
    "readme": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
