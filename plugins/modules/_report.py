#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Display a report."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _report
short_description: "Private: Display a report"
version_added: 2.0.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It displays plain lines with any setting of the callback. A callback that writes JSON gets them only in RV(msg).
options:
  msg:
    description: One line, or a list of lines.
    type: raw
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Show the status
  keyops.lifecycle._report:
    msg: "{{ status.lines }}"
"""

RETURN = r"""
msg:
  description: The value of O(msg).
  returned: success
  type: raw
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "msg": {"type": "raw", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
