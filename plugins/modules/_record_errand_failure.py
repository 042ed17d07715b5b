#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record why the user's tasks of an errand have failed."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _record_errand_failure
short_description: "Private: Record why the user's tasks of an errand have failed"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It reads the variables that Ansible sets in a C(rescue) section.
options:
  routine:
    description: The routine that has sent the errand.
    type: str
    required: true
  number:
    description: The number that the lookup C(_errands) has given it.
    type: int
    required: true
  hidden:
    description: Whether the task that has failed has C(no_log).
    type: bool
    default: false
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Record the failure
  keyops.lifecycle._record_errand_failure:
    routine: provision
    number: 0
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {**option_specs.ASSIGNMENT, "hidden": {"type": "bool", "default": False}}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
