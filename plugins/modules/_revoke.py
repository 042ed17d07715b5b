#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Take one step in the revocation of certificates."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _revoke
short_description: "Private: Take one step in the revocation of certificates"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - C(plugins/plugin_utils/_roles/routines/revoke.py) has its steps and inputs.
extends_documentation_fragment:
  - keyops.lifecycle.routine_step
  - keyops.lifecycle.routine_step.inputs
  - keyops.lifecycle.options.policy
  - keyops.lifecycle.options.state
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Start the routine
  keyops.lifecycle._revoke:
    inputs: "{{ inputs }}"
"""

RETURN = r"""
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {**option_specs.ROUTINE_STEP, **option_specs.ROUTINE_INPUTS}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
