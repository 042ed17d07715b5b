#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace a recovery agent whose keys are lost, or reshare to a new group."""

from __future__ import annotations

DOCUMENTATION = r"""
module: share_repair
short_description: "Internal: Replace a recovery agent whose keys are lost, or reshare to a new group"
version_added: 1.0.0
description:
  - If an agent's keys are lost, a quorum of the other agents in the group reconstructs that agent's share of each key
    for a successor.
  - Each agent runs the module on their own machine, with C(connection=local); other connections are rejected. The
    agents choose one of them as O(recipient). The others run it first, to release their shares to the recipient. The
    recipient then runs it to reconstruct the lost shares, verify them against the archive records, and encrypt them to
    the successor.
  - With O(new_group), the agents create new shares of each key for a group with different agents or a different
    threshold. One member of that group, O(prover), later proves that the new shares are correct. Until then, the old
    shares remain in effect.
  - During this step, the recipient's machine holds enough shares to decrypt all of these keys. The same applies to the
    prover's machine.
  - The successor, or each agent of the new group, then runs M(keyops.lifecycle.share_takeover), and an administrator
    runs M(keyops.lifecycle.handover_completion).
  - If some keys cannot be processed, the results for the others are stored, and the task fails with
    C(HandoverIncomplete) and returns RV(results).
options:
  lost:
    description: Name or agent ID of the agent whose keys are lost, as in the recovery groups. Requires O(successor).
    type: str
  recipient:
    description: Name or agent ID of the agent who reconstructs the lost shares, or creates the new ones.
    type: str
    required: true
  recipient_post_quantum_certificate:
    description:
      - The recipient's ML-KEM certificate in PEM. The shares that are released to them get the post-quantum layer.
      - Required if the group has shares of an ML-KEM key, unless O(new_group) has this certificate.
    type: str
    version_added: 1.1.0
  new_group:
    description:
      - The new definition of the recovery group. It replaces the group with the same name.
      - Requires O(prover). Mutually exclusive with O(lost) and O(successor).
    type: dict
    suboptions:
      name:
        description: Name of the group in the archive records. The new group keeps it.
        type: str
        required: true
      threshold:
        description: Number of new agents required for a quorum.
        type: int
        default: 2
      successors:
        description: Ignored. Accepted so that a group from the inventory can be passed unchanged.
        type: dict
      recipient:
        description: Ignored. Accepted so that a group from the inventory can be passed unchanged.
        type: str
      prover:
        description: Ignored. Accepted so that a group from the inventory can be passed unchanged.
        type: str
      lost:
        description:
          - Names of agents of this group who have lost their keys or can no longer be reached.
          - They do not count towards recoverability, and their proofs are cancelled.
        type: list
        elements: str
      agents:
        description: All agents of the new group.
        type: list
        elements: dict
        required: true
        suboptions:
          name:
            description: Name of the agent, unique in the group.
            type: str
            required: true
          encryption_certificate:
            description: PEM text of the certificate to which the agent's shares are encrypted.
            type: str
            required: true
          signing_certificate:
            description: PEM text of the certificate with which the agent signs approvals.
            type: str
            required: true
          wrapping_certificate:
            description: PEM text of the agent's wrapping certificate. Required for shares of keys from tokens.
            type: str
          post_quantum_certificate:
            description: >-
              PEM text of the agent's ML-KEM certificate, which adds a post-quantum layer to their shares. Requires
              cryptography 48 or later on this machine.
            type: str
  prover:
    description: Name of the agent in O(new_group) who proves the new shares. The prover cannot be the recipient.
    type: str
  minimum_threshold:
    description: The lowest threshold that is accepted for O(new_group).
    type: int
    default: 2
extends_documentation_fragment:
  - keyops.lifecycle.options.signing_key
  - keyops.lifecycle.options.step
  - keyops.lifecycle.own_agent
  - keyops.lifecycle.recovery_groups.optional_successor
  - keyops.lifecycle.vault
  - keyops.lifecycle.attributes
seealso:
  - module: keyops.lifecycle.share_handover
  - module: keyops.lifecycle.share_takeover
  - module: keyops.lifecycle.handover_completion
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Contribute my shares to replace Anna with Berta
  keyops.lifecycle.share_repair:
    vault:
      path: /srv/keyops/vault.db
    agent: carl
    lost: anna
    recipient: dora
    successor: "{{ lookup('ansible.builtin.file', 'berta.yml') | from_yaml }}"
    encryption_key: /home/carl/keyops/encryption.key
    signing_key: /home/carl/keyops/signing.key

- name: Contribute my shares to reshare to new agents with a threshold of two
  keyops.lifecycle.share_repair:
    vault:
      path: /srv/keyops/vault.db
    agent: carl
    recipient: dora
    prover: gert
    new_group:
      name: office
      threshold: 2
      agents: "{{ lookup('keyops.lifecycle.agents', '/home/carl/agents') }}"
    encryption_key: /home/carl/keyops/encryption.key
    signing_key: /home/carl/keyops/signing.key
"""

RETURN = r"""
results:
  description: One item for each share.
  returned: success
  type: list
  elements: dict
  contains:
    key_id:
      description: The key ID.
      type: str
      returned: success
    record:
      description: Revision of the key's archive record.
      type: int
      returned: success
    group:
      description: Name of the recovery group.
      type: str
      returned: success
    changed:
      description: Whether a share was released or reconstructed, or would be.
      type: bool
      returned: success
    problem:
      description: Why the share was not released or reconstructed, or V(null).
      type: str
      returned: success
    key_owner:
      description: The key owner, according to the archive record.
      type: str
      returned: success
successor:
  description: Name of the successor, or of the new group.
  returned: success
  type: str
successor_id:
  description: >-
    The successor's agent ID; confirm it with the successor. For a new group, an ID derived from its name, threshold and
    agents; confirm it with the other agents.
  returned: success
  type: str
groups:
  description: The affected groups, as the archive records currently define them.
  returned: success
  type: list
  elements: dict
  contains:
    name:
      description: Name of the group.
      type: str
      returned: success
    threshold:
      description: Number of agents required for a quorum.
      type: int
      returned: success
    agents:
      description: Names of its agents.
      type: list
      elements: str
      returned: success
recipient_ids:
  description: IDs of the recipient. Confirm them with the recipient.
  returned: success
  type: list
  elements: str
summary:
  description: What was done, one line for each of the first ten keys.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._base import option_specs
from ..module_utils._module import run_module

ARGUMENT_SPEC = {
    **option_specs.VAULT,
    **option_specs.AGENT_KEYS,
    "lost": {"type": "str"},
    "recipient": {"type": "str", "required": True},
    "recipient_post_quantum_certificate": {"type": "str"},
    "successor": {**option_specs.SUCCESSOR["successor"], "required": False},
    "new_group": {"type": "dict", "options": option_specs.RECOVERY_GROUPS["recovery_groups"]["options"]},
    "prover": {"type": "str"},
    "minimum_threshold": option_specs.RECOVERY_GROUPS["minimum_threshold"],
}


def main() -> None:
    """Run the module on the host."""
    # Imported here, because the controller imports this file only for its argument spec.
    from ..module_utils._tasks import share_repair

    run_module(ARGUMENT_SPEC, share_repair.run)


if __name__ == "__main__":
    main()
