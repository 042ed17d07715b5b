#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign the proofs of the throwaway agents of the role testing."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _testing_proofs
short_description: "Private: Sign the proofs of the throwaway agents of the role testing"
version_added: 2.0.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It stores a proof for each agent, so that the role under test can remove archived keys. The agents' keys must be
    unencrypted files on the controller.
options:
  agents:
    description: For each agent, the common start of the paths that end with C(-encryption.key) and C(-signing.key).
    type: list
    elements: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Prove the agents' keys
  keyops.lifecycle._testing_proofs:
    vault: {path: /tmp/test/vault.db}
    agents: [/tmp/test/agent-1, /tmp/test/agent-2]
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
    "agents": {"type": "list", "elements": "str", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
