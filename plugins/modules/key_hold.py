#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Place or release legal holds on archived keys."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_hold
short_description: "Internal: Place or release legal holds on archived keys"
version_added: 1.0.0
description:
  - A hold prevents the destruction of an archived key, for example during a lawsuit or an audit. One person can place a
    hold, so that it takes effect quickly. Releasing it requires a quorum of the key's agents
    (M(keyops.lifecycle.decision_request) with O(keyops.lifecycle.decision_request#module:purpose=lift_hold)).
options:
  state:
    description: V(present) places a hold. V(absent) releases all holds that the agents have decided to release.
    type: str
    choices: [present, absent]
    default: present
  keys:
    description: Key IDs.
    type: list
    elements: str
  key_owner:
    description: >-
      Select all keys that are archived for this owner, instead of O(keys). The hold also covers the keys
      that are archived later. The ID or address of a person in C(keyops_people) selects their whole history.
    type: str
  reason:
    description: >-
      The reason for the hold, 1 to 500 characters. Required if O(state=present). A key has a separate hold for each
      reason.
    type: str
  decision_id:
    description: ID of the approved decision. Required if O(state=absent).
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.decision_request
  - module: keyops.lifecycle.key_destruction
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Place a hold on all of Alice's keys
  keyops.lifecycle.key_hold:
    vault:
      path: /srv/keyops/vault.db
    key_owner: alice@example.com
    reason: lawsuit 12 O 345/26
"""

RETURN = r"""
results:
  description: One item for each key.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    changed:
      description: Whether a hold was placed or released, or would be.
      type: bool
      returned: success
summary:
  description: A human-readable summary by key. The wording may change.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "state": {"type": "str", "choices": ["present", "absent"], "default": "present"},
    "keys": {"type": "list", "elements": "str", "no_log": False},
    "key_owner": {"type": "str", "no_log": False},
    "reason": {"type": "str"},
    "decision_id": {"type": "str"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
