#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Replace a recovery agent who is lost, or a whole recovery group."""

from __future__ import annotations

DOCUMENTATION = r"""
module: share_repair
short_description: Replace a recovery agent who is lost, or a whole group
version_added: 1.0.0
description:
  - When an agent's keys are lost, m other agents of its group give its successor a share of each key, the very
    one that the lost agent had.
  - Every agent runs this on its own machine, with C(connection=local); other connections are rejected. The agents
    choose one of them as O(recipient). The others run it first, and release their shares to the recipient. Then the
    recipient runs it, works the lost shares out, compares them with the records, and seals them to the successor.
  - With O(new_group), they make new shares of each key for a group with other agents or another threshold. One of its
    agents, O(prover), proves later that these shares are right. Until then the old ones stay in force.
  - For that moment, the recipient's machine could open every one of these keys, and so could the prover's.
  - The successor, or each agent of the new group, then runs M(keyops.lifecycle.share_takeover), and an administrator
    M(keyops.lifecycle.handover_completion).
  - If keys are left undone, the others are stored, and the task fails with C(HandoverIncomplete) and RV(results).
options:
  lost:
    description: Name or agent ID of the lost agent in the recovery groups. Needs O(successor).
    type: str
  recipient:
    description: Name or agent ID of the agent who works out the lost shares, or makes the new ones.
    type: str
    required: true
  new_group:
    description:
      - The recovery group as it is to be. It takes the place of the group with the same name.
      - Needs O(prover). Not together with O(lost) and O(successor).
    type: dict
    suboptions:
      name:
        description: Name of the group, in the records and from now on.
        type: str
        required: true
      threshold:
        description: How many of the new agents must agree.
        type: int
        default: 2
      successors:
        description: Ignored; it lets a group of the inventory be given as it is.
        type: dict
      recipient:
        description: Ignored; it lets a group of the inventory be given as it is.
        type: str
      prover:
        description: Ignored; it lets a group of the inventory be given as it is.
        type: str
      lost:
        description:
          - Names of agents of this group who have lost their keys or can no longer be reached.
          - They do not count towards recoverability, and their proofs are cancelled.
        type: list
        elements: str
      agents:
        description: All agents that the group is to have.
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
            description: PEM text of the agent's wrapping certificate, which shares of keys from tokens need.
            type: str
          post_quantum_certificate:
            description: >-
              PEM text of the ML-KEM certificate of the agent. Its shares then get a post-quantum layer. This machine
              needs cryptography 48 or later.
            type: str
  prover:
    description: Name of the agent in O(new_group) who proves the new shares. It cannot be the recipient.
    type: str
  minimum_threshold:
    description: A smaller threshold of O(new_group) is rejected.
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
- name: Help to replace Anna by Berta
  keyops.lifecycle.share_repair:
    vault:
      path: /srv/keyops/vault.db
    agent: carl
    lost: anna
    recipient: dora
    successor: "{{ lookup('ansible.builtin.file', 'berta.yml') | from_yaml }}"
    encryption_key: /home/carl/keyops/encryption.key
    signing_key: /home/carl/keyops/signing.key

- name: Help to give the group other agents, of whom two must agree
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
      description: Number of the revision of the key's record.
      type: int
      returned: success
    group:
      description: Name of the recovery group.
      type: str
      returned: success
    changed:
      description: Whether a share was released or worked out, or would be.
      type: bool
      returned: success
    problem:
      description: Why not; null when it was.
      type: str
      returned: success
    key_owner:
      description: Whose key it is, as the record says.
      type: str
      returned: success
successor:
  description: Name of the successor, or of the new group.
  returned: success
  type: str
successor_id:
  description: >-
    ID of the successor; compare it with what the successor says. Of a new group, the ID of its name, threshold and
    agents; compare it with what the other agents see.
  returned: success
  type: str
groups:
  description: The groups that change, as records have them now.
  returned: success
  type: list
  elements: dict
  contains:
    name:
      description: Name of the group.
      type: str
      returned: success
    threshold:
      description: How many of its agents must agree.
      type: int
      returned: success
    agents:
      description: Names of its agents.
      type: list
      elements: str
      returned: success
recipient_ids:
  description: IDs of the recipient. Compare them with what the recipient says.
  returned: success
  type: list
  elements: str
summary:
  description: What was done, as a line for each of the first ten keys.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._module import run_module

ARGUMENT_SPEC = {
    **_options.VAULT,
    **_options.AGENT_KEYS,
    "lost": {"type": "str"},
    "recipient": {"type": "str", "required": True},
    "successor": {**_options.SUCCESSOR["successor"], "required": False},
    "new_group": {"type": "dict", "options": _options.RECOVERY_GROUPS["recovery_groups"]["options"]},
    "prover": {"type": "str"},
    "minimum_threshold": _options.RECOVERY_GROUPS["minimum_threshold"],
}


def main() -> None:
    """Run the flow."""
    # Not at the top: the controller imports this file for its options, and would load the flow for nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.succeed import share_repair

    run_module(ARGUMENT_SPEC, share_repair.run)


if __name__ == "__main__":
    main()
