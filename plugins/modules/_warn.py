#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report a message of the catalogue."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _warn
short_description: "Private: Report a message of the catalogue"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
options:
  id:
    description: The ID of a message that C(plugin_utils/_messages/task_advice.py) words.
    type: str
    required: true
  details:
    description: The values that its text names.
    type: dict
    default: {}
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Warn that the host leaves FIPS mode
  keyops.lifecycle._warn:
    id: environment-leaves-fips
    details: {python: /opt/keyops/bin/python, environment: /opt/keyops}
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "id": {"type": "str", "required": True},
    "details": {"type": "dict", "default": {}},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
