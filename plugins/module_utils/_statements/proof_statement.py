# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent's word that it still opens its shares (docs/formats.md).

Invariant: it is signed with the agent's signing key, by a machine that has just opened the sample that it names. It is
a claim of the agent about itself, and opens nothing. Reports rely on it, and whoever destroys the old share of an agent
whose place this one has taken.
"""

from __future__ import annotations

from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Digest, Statement, Time


@dataclass(frozen=True)
class Proof(Statement):
    """Signed by the agent.

    Attributes:
        shares: how many shares the records say that the agent has.
        opened, failed: of the sample.
    """

    FORMAT = "proof"
    PAYLOAD_TYPE = "application/vnd.keyops.proof.v1+json"

    agent_id: Digest
    created: Time
    shares: int
    opened: int
    failed: int
