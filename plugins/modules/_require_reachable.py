#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fail a host that did not answer, unless it may be offline."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _require_reachable
short_description: "Private: Fail a host that did not answer, unless it may be offline"
version_added: 1.4.0
description:
  - Only the collection's roles and playbooks use this module. Its options and return values may change in any release.
  - The host of an offline CA does not fail here. The role decides whether it needs that host.
options: {}
extends_documentation_fragment:
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Fail if the host is unreachable
  keyops.lifecycle._require_reachable:
"""

RETURN = r"""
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
