#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask the agents of archived keys for a decision."""

from __future__ import annotations

DOCUMENTATION = r"""
module: decision_request
short_description: "Internal: Ask the agents of archived keys for a decision"
version_added: 1.0.0
description:
  - Requests the recovery agents' consent to destroy archived keys, or to release a hold on them. The decision takes
    effect when a quorum of each key's agents has approved it with C(keyops-agent).
  - Give RV(decision_id) to the agents out of band.
options:
  purpose:
    description: >-
      The purpose of the decision. V(protect) destroys shares that lack a post-quantum layer, if the vault also has a
      copy with the layer or if their agent has been replaced.
    type: str
    choices: [destroy, lift_hold, protect]
    required: true
  keys:
    description: Key IDs.
    type: list
    elements: str
  key_owner:
    description: >-
      Selects all keys of this owner, instead of O(keys). If neither is set, O(purpose=protect) covers every key that is
      not yet protected. The ID or address of a person in C(keyops_people) selects their whole history.
    type: str
  reason:
    description: The reason, 1 to 500 characters. It is signed and shown to the agents.
    type: str
    required: true
  expires_in:
    description: How long the decision can be approved and carried out, such as V(7d).
    type: str
    default: 7d
  signing_key:
    description: Path of the key that signs the decision, on this machine. It must not be an agent's.
    type: str
    required: true
  signing_key_passphrase:
    description: Passphrase of O(signing_key).
    type: str
  signing_certificate:
    description: PEM text of the certificate of O(signing_key).
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_destruction
  - module: keyops.lifecycle.key_hold
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Request the destruction of an owner's keys after the retention period
  keyops.lifecycle.decision_request:
    vault:
      path: /srv/keyops/vault.db
    purpose: destroy
    key_owner: alice@example.com
    reason: retention is over, ticket 4713
    signing_key: /srv/keyops/office.key
    signing_certificate: "{{ lookup('ansible.builtin.file', '/srv/keyops/office.pem') }}"
"""

RETURN = r"""
id_file:
  description: File on the controller to which RV(decision_id) was appended, since Ansible may mask it in output.
  returned: when the file was written
  type: str
decision_id:
  description: The ID that the agents need to approve the decision. There is none in check mode.
  returned: success
  type: str
key_count:
  description: Number of keys that the decision covers.
  returned: success
  type: int
key_owners:
  description: The owners of the keys.
  returned: success
  type: list
  elements: str
summary:
  description: Human-readable summary, by key. The wording may change.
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
    "purpose": {"type": "str", "choices": ["destroy", "lift_hold", "protect"], "required": True},
    "keys": {"type": "list", "elements": "str", "no_log": False},
    "key_owner": {"type": "str", "no_log": False},
    "reason": {"type": "str", "required": True},
    "expires_in": {"type": "str", "default": "7d"},
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_certificate": {"type": "str", "required": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
