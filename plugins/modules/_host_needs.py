#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out whether a host needs the library for secret sharing."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _host_needs
short_description: "Private: Find out whether a host needs the library for secret sharing"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - It reads the host's variables, and evaluates no passphrase or PIN.
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Find out whether the host's inventory needs secret sharing
  keyops.lifecycle._host_needs:
  register: needs
"""

RETURN = r"""
needs_secret_sharing:
  description: Whether the host has something to archive for a group with a threshold above 1.
  returned: success
  type: bool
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
