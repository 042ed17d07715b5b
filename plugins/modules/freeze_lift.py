#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Approve unfreezing an archived key, as one of its recovery agents."""

from __future__ import annotations

DOCUMENTATION = r"""
module: freeze_lift
short_description: "Internal: Approve unfreezing an archived key, as one of its recovery agents"
version_added: 1.0.0
description:
  - The archive of a key is frozen when there is evidence that the key signs. If that evidence is wrong, or the key's
    owner needs the old messages anyway, a quorum of the key's recovery agents can unfreeze it.
  - Each agent runs this module on their own machine, with C(connection=local); other connections are rejected. The
    agent's signing key never leaves the machine. Nothing is decrypted or released, and a recovery still requires its
    own approvals.
  - The approval applies to all freezes of the key that O(freeze_id) covers. New evidence freezes the key again. A
    revision of the key's record is unfrozen once a quorum of the agents in that revision has signed.
options:
  key_id:
    description: The key's ID.
    type: str
    required: true
  freeze_id:
    description: >-
      The ID of the key's freezes, as the agents agreed on it out of band. M(keyops.lifecycle.key_archive_info) shows it
      (RV(keyops.lifecycle.key_archive_info#module:results[].freeze_id)).
    type: str
    required: true
  reason:
    description: The reason for unfreezing, 1 to 500 characters. It is signed and recorded in the event log.
    type: str
    required: true
  agent:
    description: The agent's name in the recovery groups.
    type: str
    required: true
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.key_archive_info
  - module: keyops.lifecycle.recovery_approval
  - module: keyops.lifecycle.fleet_audit
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Unfreeze a key
  hosts: localhost
  connection: local
  gather_facts: false
  vars_prompt:
    - name: freeze_id
      prompt: Freeze ID, as read to you
      private: false
    - name: passphrase
      prompt: Passphrase of your signing key
  tasks:
    - name: Sign the unfreeze approval
      keyops.lifecycle.freeze_lift:
        vault:
          path: /srv/keyops/vault.db
        key_id: 5d1b5f7c9e0a4b3c8d2e6f1a0b9c8d7e6f5a4b3c2d1e0f9a8b7c6d5e4f3a2b1c
        freeze_id: "{{ freeze_id }}"
        reason: The certificate was issued for a test and is revoked, ticket 4711
        agent: agent-1
        signing_key: /home/agent/signing.key
        signing_key_passphrase: "{{ passphrase }}"
"""

RETURN = r"""
results:
  description: One item, about the key.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    freeze_id:
      description: The ID of the freezes.
      type: str
      returned: success
    agent:
      description: Name of the agent.
      type: str
      returned: success
    changed:
      description: Whether an unfreeze approval was stored, or would be in check mode.
      type: bool
      returned: success
    freezes:
      description: The freezes that the approval covers.
      type: list
      elements: dict
      returned: success
      contains:
        number:
          description: Number of the freeze.
          type: int
          returned: success
        reason:
          description: Why the key was frozen. Control characters are written as C(\u) and four digits, here and below.
          type: str
          returned: success
        evidence:
          description: The evidence that the key signs.
          type: list
          elements: str
          returned: success
        created:
          description: Creation time (UTC).
          type: str
          returned: success
    key_owners:
      description: The key's owners, according to its records.
      type: list
      elements: str
      returned: success
    usages:
      description: The key's usages, according to its records.
      type: list
      elements: str
      returned: success
    places:
      description: The locations that the key was archived from, according to its records.
      type: list
      elements: dict
      returned: success
      contains:
        host:
          description: Inventory name of the host.
          type: str
          returned: success
        place:
          description: Key reference on that host.
          type: str
          returned: success
    lifted_for:
      description: Numbers of the record revisions that a quorum has unfrozen so far.
      type: list
      elements: int
      returned: success
    signed_by:
      description: Who has signed so far, for each revision and recovery group.
      type: list
      elements: dict
      returned: success
      contains:
        record:
          description: Number of the revision.
          type: int
          returned: success
        group:
          description: Name of the recovery group.
          type: str
          returned: success
        threshold:
          description: Number of agents who must sign.
          type: int
          returned: success
        agents:
          description: Names of those who have signed.
          type: list
          elements: str
          returned: success
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    "key_id": {"type": "str", "required": True, "no_log": False},
    "freeze_id": {"type": "str", "required": True},
    "reason": {"type": "str", "required": True},
    "agent": {"type": "str", "required": True},
    "signing_key": {"type": "str", "required": True, "no_log": False},
    "signing_key_passphrase": {"type": "str", "no_log": True},
    "signing_key_pin": {"type": "str", "no_log": True},
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import freeze_lift

    run_module(ARGUMENT_SPEC, freeze_lift.run)


if __name__ == "__main__":
    main()
