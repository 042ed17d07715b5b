# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The recovery groups, and the successor of an agent in them."""

from __future__ import annotations


class ModuleDocFragment:
    DOCUMENTATION = r"""
options:
  recovery_groups:
    description:
      - The groups that can recover the keys. Any one group is sufficient, if O(recovery_groups[].threshold) of its
        agents approve.
      - A third party's escrow group is configured like any other group.
    type: list
    elements: dict
    suboptions:
      name:
        description: Name of the group.
        type: str
        required: true
      threshold:
        description: Number of agents who must approve (m of n).
        type: int
        default: 2
      lost:
        description:
          - Names of agents of this group who have lost their keys or can no longer be reached.
          - They do not count towards recoverability, and their proofs are cancelled.
        type: list
        elements: str
      successors:
        description:
          - Maps the name of each agent who has left this group to the name of their successor, or to null if there is
            none.
          - Needed only for a predecessor in O(recovery_groups[].lost), or to choose among several successors.
        type: dict
      recipient:
        description: The agent whose machine restores lost shares or creates new ones. By default one is proposed.
        type: str
      prover:
        description: The agent whose machine verifies new shares. By default one is proposed.
        type: str
      agents:
        description: The recovery agents.
        type: list
        elements: dict
        required: true
        suboptions:
          name:
            description: Name of the agent, unique in the group.
            type: str
            required: true
          encryption_certificate:
            description: PEM text of the certificate to which the agent's shares are encrypted (RSA, P-256, P-384 or
              P-521).
            type: str
            required: true
          signing_certificate:
            description: PEM text of the certificate with which the agent signs approvals.
            type: str
            required: true
          wrapping_certificate:
            description: >-
              PEM text of the RSA certificate to which tokens wrap the session keys of archived keys. Its key must not
              be that of O(recovery_groups[].agents[].encryption_certificate). Every agent needs one when a key on a
              token is archived; key files need none.
            type: str
          post_quantum_certificate:
            description: >-
              The agent's ML-KEM certificate, as PEM text. If set, a post-quantum encryption layer is added to the
              agent's shares before they are stored. The controller adds it, so hosts need no support for ML-KEM.
            type: str
  minimum_threshold:
    description:
      - Groups with a smaller threshold are rejected.
      - V(1) permits groups in which a single agent can recover every key.
    type: int
    default: 2
"""

    PRESENT = r"""
options:
  recovery_groups:
    description:
      - The current recovery groups of all hosts, in the same format as for M(keyops.lifecycle.key_archive). Only their
        agents count towards recoverability, excluding those listed in C(lost).
      - If empty, the agents in the latest revision of each record are assumed to be current.
    type: list
    elements: dict
    default: []
"""

    REMOVAL = r"""
options:
  recovery_groups:
    description:
      - The current recovery groups, in the same format as for M(keyops.lifecycle.key_archive). A key that may have
        encrypted data is removed only if their agents can recover it.
      - If empty, the C(keyops_recovery_groups) of all hosts count, as for the playbook C(status). If there are none
        either, the agents of the key's archive are assumed to be current.
      - Agents do not count if the vault records that they are lost or have left.
    type: list
    elements: dict
    default: []
    version_added: 1.1.0
"""
