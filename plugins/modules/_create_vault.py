#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create a SQLite vault."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _create_vault
short_description: "Private: Create a SQLite vault"
version_added: 2.0.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It creates an empty SQLite vault on the controller, whatever O(vault.create) is. An existing vault is not changed.
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes.no_diff
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Create the vault
  keyops.lifecycle._create_vault:
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
  run_once: true
"""

RETURN = r"""
path:
  description: Path of the vault's file.
  returned: success
  type: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {**option_specs.VAULT}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
