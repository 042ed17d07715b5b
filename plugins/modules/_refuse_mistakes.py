#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse mistakes before a play without batches."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _refuse_mistakes
short_description: "Private: Refuse mistakes before a play without batches"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It fails if a host has C(keyops_serial), which Ansible has not seen while it loaded the playbook. It also
    refuses what M(keyops.lifecycle.inventory_check) refuses before the work.
options:
  strict:
    description: The first host's C(keyops_strict).
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Refuse mistakes in the inventory
  keyops.lifecycle._refuse_mistakes:
  run_once: true
"""

RETURN = r"""
owes_verdict:
  description: True, so that a scheduled job demands the playbook's verdict on its hosts.
  returned: if the playbook's first play was skipped
  type: bool
  version_added: 1.7.0
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "strict": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
