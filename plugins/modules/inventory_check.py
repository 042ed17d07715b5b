#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find mistakes in the variables of a play's hosts."""

from __future__ import annotations

DOCUMENTATION = r"""
module: inventory_check
short_description: "Internal: Find mistakes in the variables of a play's hosts"
version_added: 1.0.0
description:
  - Reports unknown variables with the prefix C(keyops_), with the closest known name, lists of keys that others
    hide, and a value of C(-e) that was cut at a space. These fail the run at its end.
  - Runs on the controller only, and never shows the values of variables. Run it once for all hosts (C(run_once)).
  - The collection's roles and playbooks run this check last. If any host has C(keyops_strict), they also run it
    first, and such a host fails for its own mistakes before anything changes.
  - It is skipped in a role that another role of the collection includes.
options:
  strict:
    description: Whether an unknown variable fails this task, with the class C(InventoryMistake).
    type: bool
    default: false
  _for_audit:
    description: Internal. Whether to validate the fleet-wide variables of the role C(audit) first.
    type: bool
    default: false
    version_added: 1.7.0
  only_if_strict:
    description:
      - Whether this is the check before the work. It stops a run by hand for an unknown name in C(-e).
      - It checks nothing else unless a host has C(keyops_strict), whose value O(strict) then is.
    type: bool
    default: false
    version_added: 1.0.0
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Fail on mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: true
  run_once: true
"""

RETURN = r"""
results:
  description: One item per mistake.
  returned: success
  type: list
  elements: dict
  contains:
    problem:
      description: V(unknown_variable).
      type: str
      returned: success
    name:
      description: The variable.
      type: str
      returned: success
      sample: keyops_recovery_group
    nearest:
      description: The variable that was probably meant, or an empty string.
      type: str
      returned: success
      sample: keyops_recovery_groups
    hosts:
      description: The hosts that have the mistake.
      type: list
      elements: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "strict": {"type": "bool", "default": False},
    "_for_audit": {"type": "bool", "default": False},
    "only_if_strict": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
