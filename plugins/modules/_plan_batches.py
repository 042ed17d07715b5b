#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divide the hosts of a scheduled job into batches."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _plan_batches
short_description: "Private: Divide the hosts of a scheduled job into batches"
version_added: 1.6.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - The next play reads its hosts and C(serial) with the lookup C(_batches).
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Divide the hosts of a scheduled job into batches
  keyops.lifecycle._plan_batches:
  run_once: true
"""

RETURN = r"""
hosts:
  description: The hosts of all batches, for the job's statistics.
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
