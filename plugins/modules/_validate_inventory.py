#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the variables of all hosts without secrets."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _validate_inventory
short_description: "Private: Check the variables of all hosts without secrets"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - The playbook C(validate) shows what it returns.
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check the variables of every host
  keyops.lifecycle._validate_inventory:
  register: validated
"""

RETURN = r"""
mistakes:
  description: The mistakes, each with its hosts.
  returned: success
  type: list
  elements: str
unchecked:
  description: What could not be checked, and why.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC: dict[str, object] = {}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
