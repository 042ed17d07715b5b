#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Count a playbook as failed until it finishes."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _start_result
short_description: "Private: Count a playbook as failed until it finishes"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It sets a failed C(keyops_result), which C(_finish_run) replaces.
options:
  result_of:
    description: The name of the playbook.
    type: str
    required: true
  is_part:
    description: Whether another playbook continues after this one, so that no result is published.
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Start the job's result
  keyops.lifecycle._start_result:
    result_of: rotate
  run_once: true
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "result_of": {"type": "str", "required": True},
    "is_part": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
