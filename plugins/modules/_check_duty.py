#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a credential has the rights of a duty."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _check_duty
short_description: "Private: Check that a credential has the rights of a duty"
version_added: 2.0.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It asks a vault server what the credential may do in the engine, and compares that with the policy of the role
    C(vault). The rights to scan are optional. A SQLite vault has no policies, and always passes.
options:
  duty:
    description: The duty whose rights the credential must have.
    type: str
    required: true
    choices: [archiver, restorer, auditor, destroyer, migrator]
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check the auditor's rights
  keyops.lifecycle._check_duty:
    vault: "{{ lookup('keyops.lifecycle.vault', 'auditor') }}"
    duty: auditor
  run_once: true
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
    **option_specs.VAULT,
    "duty": {"type": "str", "required": True, "choices": ["archiver", "restorer", "auditor", "destroyer", "migrator"]},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
