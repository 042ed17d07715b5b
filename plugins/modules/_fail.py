#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fail a host for errors that were rescued or deferred."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _fail
short_description: "Private: Fail a host for errors that were rescued or deferred"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - Unlike M(ansible.builtin.fail), it keeps the class and the remedies of an error.
options:
  failures:
    description: Failed results. Only C(msg), C(error_class) and C(remedies) of each are used.
    type: list
    elements: dict
    required: true
  reports_unreachable:
    description: Whether a host that has failed in a batch because it did not answer becomes unreachable again.
    type: bool
    default: false
    version_added: 1.6.0
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Repeat the error that was rescued
  keyops.lifecycle._fail:
    failures: "{{ [ansible_failed_result] }}"
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "failures": {"type": "list", "elements": "dict", "required": True},
    "reports_unreachable": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
