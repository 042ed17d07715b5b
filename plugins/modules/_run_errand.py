#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Carry out an errand, and record its answer."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _run_errand
short_description: "Private: Carry out an errand, and record its answer"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It does not fail for the errand, because each host that has sent one reports the problem for its own keys.
options:
  routine:
    description: The routine that has sent the errand.
    type: str
    required: true
  number:
    description: The number that the lookup C(_errands) has given it.
    type: int
    required: true
  issuer:
    description: The issuer that the errand needs, with its secrets.
    type: dict
extends_documentation_fragment:
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.attributes.policy
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Ask the CA
  keyops.lifecycle._run_errand:
    routine: provision
    number: 0
    issuer: "{{ keyops_issuer }}"
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.ASSIGNMENT,
    **option_specs.POLICY,
    **option_specs.VAULT,
    "issuer": {"type": "dict", "no_log": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
