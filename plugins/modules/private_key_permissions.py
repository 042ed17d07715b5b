#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Set the mode, owner and group of existing private keys."""

from __future__ import annotations

DOCUMENTATION = r"""
module: private_key_permissions
short_description: Set the mode, owner and group of existing private keys
version_added: 1.0.0
description:
  - Fixes the permissions of the key files that M(keyops.lifecycle.fleet_audit) lists in
    RV(keyops.lifecycle.fleet_audit#module:audit.repairs).
  - Changes only a regular file that has a single hard link and holds the expected private key. A parent directory or
    link that another user owns cannot redirect the change to a different file.
  - The key's content, usage and algorithm are not changed.
options:
  keys:
    description: The keys.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description: Absolute path of the file.
        type: path
        required: true
      key_id:
        description:
          - The key ID that the file must have.
          - If omitted, any private key is accepted, including an encrypted one whose public key cannot be read.
        type: str
      mode:
        description: The mode, in octal. If omitted, it is not changed.
        type: str
      owner:
        description: The owner. If omitted, it is not changed.
        type: str
      group:
        description: The group. If omitted, it is not changed.
        type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.fleet_audit
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Repair what the audit found
  keyops.lifecycle.private_key_permissions:
    keys:
      - key: /etc/app/tls.key
        key_id: 4d6a0b0b1ab3f5e3fd0c9a7f3b0d4a0b2e9e4c0a7f6b5d1d2c3b4a5968778695
        mode: '0600'
        owner: app
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: Path of the file.
      type: str
      returned: always
    changed:
      description: Whether the file was or would be changed.
      type: bool
      returned: always
    before:
      description: The file's C(mode), C(owner) and C(group) before the task.
      type: dict
      returned: always
    after:
      description: The same values after the task.
      type: dict
      returned: always
    error:
      description: Why the file was not changed, or V(null).
      type: str
      returned: always
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
  sample: FileError
"""

from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            "key": {"type": "path", "required": True, "no_log": False},
            "key_id": {"type": "str", "no_log": False},
            "mode": {"type": "str"},
            "owner": {"type": "str"},
            "group": {"type": "str"},
        },
    },
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import private_key_permissions

    run_module(ARGUMENT_SPEC, private_key_permissions.run)


if __name__ == "__main__":
    main()
