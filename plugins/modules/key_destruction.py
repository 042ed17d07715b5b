#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Destroy archived keys after their recovery agents have approved."""

from __future__ import annotations

DOCUMENTATION = r"""
module: key_destruction
short_description: "Internal: Destroy archived keys after their recovery agents have approved"
version_added: 1.0.0
description:
  - Destroys sealed keys and shares, when a quorum of each key's agents has approved the decision. Records, the log, the
    decision and its approvals are kept. A destroyed key is not archived again.
  - Keys under a hold are kept, as is anything that was put on hold or archived after the decision was requested.
  - With O(purpose=protect), it destroys only shares that also exist with a post-quantum layer, and the key remains
    archived. Each share requires the approval of its own agent, whose machine has decrypted the protected copy. A
    former agent's shares require the approval of their successor or of a quorum of the new group, and a proof
    from the last six months.
  - With O(purpose=retire), it destroys former agents' shares whether or not they have the layer.
    M(keyops.lifecycle.recovery_agents) asks for that decision.
  - Nothing is destroyed in a vault that was rolled back, or in a SQLite vault that another process has open.
  - Copies outside the vault are not affected. You must remove vault backups, escrow deposits and the key on its host
    yourself.
  - A vault server requires the duty C(destroyer).
options:
  decision_id:
    description: ID of the approved decision.
    type: str
    required: true
  purpose:
    description: The expected purpose of the decision. Nothing is destroyed if the purpose differs.
    type: str
    choices: [destroy, protect, retire]
    default: destroy
  expected_heads:
    description: Heads that the event log must have, in addition to those that this controller remembers.
  recovery_groups:
    description: The current recovery groups. With O(purpose=protect), proofs of agents listed in C(lost) do not count.
  certificate:
    description:
      - Path on the controller for a signed certificate of destruction. It names the destroyed keys, the
        decision, what remains of them, and the copies that the event log knows of, such as deposits.
      - Cannot be used with O(purpose=protect), which destroys no key.
    type: path
  signing_key:
    description: Path on the controller of the key that signs O(certificate).
    type: path
  signing_key_passphrase:
    description: Passphrase of O(signing_key).
    type: str
extends_documentation_fragment:
  - keyops.lifecycle.options.expected_heads
  - keyops.lifecycle.recovery_groups.present
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.decision_request
  - module: keyops.lifecycle.key_hold
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Destroy the keys of an approved decision
  keyops.lifecycle.key_destruction:
    vault:
      path: /srv/keyops/vault.db
    decision_id: "{{ decision_id }}"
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
    key_owner:
      description: The key owner.
      type: str
      returned: success
    state:
      description: V(destroyed), V(gone) when it was destroyed before, V(held), V(not approved), V(expired), or
        V(archived anew); V(in use) for a disk key that a volume depends on.
        For the purpose V(protect), V(protected), V(not protected) or V(not approved).
      type: str
      returned: success
    missing:
      description: The agents whose approval or proof is still missing. Empty if there are none.
      type: str
      returned: success
    changed:
      description: Whether something was destroyed, or would be.
      type: bool
      returned: success
left:
  description: What must still be done to carry out the decision. Empty if nothing is left.
  returned: success
  type: list
  elements: str
  version_added: 1.1.0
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
    **option_specs.CURRENT_GROUPS,
    **option_specs.EXPECTED_HEADS,
    "decision_id": {"type": "str", "required": True},
    "purpose": {"type": "str", "choices": ["destroy", "protect", "retire"], "default": "destroy"},
    "certificate": {"type": "path"},
    "signing_key": {"type": "path", "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
