#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Configure a vault server: policies, mounts, logins, audit."""

from __future__ import annotations

DOCUMENTATION = r"""
module: vault_settings
short_description: Configure a vault server for the archive
version_added: 1.0.0
description:
  - Runs on the controller only. Reads each setting, compares the given fields with what the server has, and writes
    those settings that differ.
  - It takes the credential of an administrator of the server in O(vault), which must have O(vault.backend=openbao).
  - The role P(keyops.lifecycle.vault#role) uses it to make the mount, the policies and the logins.
options:
  settings:
    description: The settings, in the order in which they are made.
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
          - Paths that make, show or end tokens and credentials are rejected. These are C(auth/token/) except
            C(auth/token/roles/), and every path below C(auth/) whose last or last but one part is C(login) or
            C(role-id), or begins with C(lookup), C(renew), C(revoke), C(create), C(secret-id) or C(accessor).
        type: str
        required: true
      data:
        description:
          - The fields and their values. Other fields stay as they are.
          - Existing mounts, methods and devices cannot be changed below C(sys/mounts/), C(sys/auth/) and C(sys/audit/);
            if it differs, the task fails.
          - Needed for O(settings[].state=present).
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
          - With V(absent) the setting is removed. Only policies and the roles of an auth method can be removed, so that
            no mistake loses an archive, a login method or an audit device.
        type: str
        choices: [present, absent]
        default: present
      any_will_do:
        description:
          - For a path below C(sys/audit/). Any audit device of the server will do, whatever its name and options.
        type: bool
        default: false
      at_least:
        description:
          - For a path that ends with C(/tune). The values are durations. The server may have the same or longer ones.
        type: bool
        default: false
  secret_id_of:
    description:
      - An AppRole, such as V(auth/approle/role/keyops-archiver), whose secret IDs are checked for how long they are
        valid. The server silently cuts that to the longest lease of the auth method.
      - After the settings, one is made and revoked at once, and nobody gets it. The task fails if it is valid for a
        shorter time than the AppRole says. Check mode makes none.
    type: str
  readme:
    description:
      - Also writes the pages on opening a key without this software into the secret C(README) of the engine at
        O(vault.mount), one field for each page, after the settings. Pages of a newer release stay.
      - A credential that may not do that gets a warning.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Let the mail team's archiver log in from two machines only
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
      description: Whether the server had it before.
      type: bool
      returned: success
    fields:
      description: Names of the fields that differed.
      type: list
      elements: str
      returned: success
secret_id_seconds:
  description: How long a secret ID of O(secret_id_of) is good, V(0) for ever; null without it, and in check mode.
  returned: success
  type: int
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import controller_only

ARGUMENT_SPEC = {
    **_options.VAULT,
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
    """The action plugin does the work."""
    controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
