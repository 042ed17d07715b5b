#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check a host's settings of sudo."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _check_sudo
short_description: "Private: Check a host's settings of sudo"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It fails if sudo has refused a module or the host's Python does not start, and reports if sudo logs its input.
options:
  stdout:
    description: The output of C(sudo -l).
    type: raw
    default: ""
  module_stderr:
    description: The error of the task that was to run that command.
    type: raw
    default: ""
  msg:
    description: Ansible's message about that task.
    type: raw
    default: ""
    version_added: 1.6.0
  rc:
    description: The exit status of that task.
    type: raw
    default: unknown
    version_added: 1.6.0
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check the settings of sudo
  keyops.lifecycle._check_sudo:
    stdout: "{{ listed.stdout }}"
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "stdout": {"type": "raw", "default": ""},
    "module_stderr": {"type": "raw", "default": ""},
    "msg": {"type": "raw", "default": ""},
    "rc": {"type": "raw", "default": "unknown"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
