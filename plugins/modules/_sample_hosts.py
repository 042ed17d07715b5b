#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select hosts that have every value of some variables."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _sample_hosts
short_description: "Private: Select hosts that have every value of some variables"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - Later tasks then evaluate these variables only for the few hosts that differ.
options:
  refuses_mistakes:
    description: Whether to refuse an unknown name in C(-e) first, and the mistakes of hosts with C(keyops_strict).
    type: bool
    default: false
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
- name: Read the inventory
  keyops.lifecycle._sample_hosts:
  register: sampled
  run_once: true
"""

RETURN = r"""
samples:
  description: The names of the hosts in each sample.
  returned: success
  type: dict
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "refuses_mistakes": {"type": "bool", "default": False},
    "strict": {"type": "bool", "default": False},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
