#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report which keys have been delivered to their owners."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_export_info
short_description: Report which keys have been delivered to their owners
version_added: 1.0.0
description:
  - Reads the records that M(keyops.lifecycle.key_export) keeps on this host, and checks whether the keys still exist.
    It does not read keys or exported files.
  - The roles C(provision) and C(archive) skip the keys in C(keyops_keys) that this module reports as delivered.
options:
  keys:
    description: The keys.
    type: list
    elements: dict
    required: true
    suboptions:
      key:
        description: Path of the key.
        type: path
        required: true
      exported_to:
        description: The export destinations of the key, each in the form of C(dest) in M(keyops.lifecycle.key_export).
        type: list
        elements: str
        required: true
extends_documentation_fragment:
  - keyops.lifecycle.options.state
  - keyops.lifecycle.options.step
  - keyops.lifecycle.attributes.info
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_export
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Check whether Alice's key has been delivered
  keyops.lifecycle.key_export_info:
    keys:
      - key: /etc/keyops/alice.key
        exported_to: [/srv/outbox/alice.p12]
"""

RETURN = r"""
results:
  description: One item per item of O(keys), in the same order.
  returned: success
  type: list
  elements: dict
  contains:
    key:
      description: Path of the key.
      type: str
      returned: success
    state:
      description: >-
        V(present) if the key is on the host. Otherwise V(delivered) if it was exported to every destination, and
        V(missing) if it was not.
      type: str
      returned: success
    key_id:
      description: Key ID of the key that was exported, or V(null).
      type: str
      returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.STATE_DIR,
    "keys": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "no_log": False,
        "options": {
            "key": {"type": "path", "required": True, "no_log": False},
            "exported_to": {"type": "list", "elements": "str", "required": True},
        },
    },
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import key_export_info

    run_module(ARGUMENT_SPEC, key_export_info.run)


if __name__ == "__main__":
    main()
