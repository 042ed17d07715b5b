# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The messages about recovery groups, their agents and their proofs."""

from __future__ import annotations

from .entry import Entry, Kind

ENTRIES: tuple[Entry, ...] = (
    Entry(
        "ambiguous-agents",
        Kind.REFUSAL,
        "A file has several agents, or a relative path leads to two directories with different agents",
        "Save each agent's `agent.yml` as a separate file, or give the lookup `agents` an absolute path",
        is_acceptable=False,
    ),
    Entry(
        "removal-before-proof",
        Kind.REFUSAL,
        "The last copy of a key would leave its host before a quorum of its agents has ever proven their keys",
        "Run the playbook `agents`, and collect the replies to its letters",
        is_acceptable=False,
    ),
    Entry(
        "unrecorded-group",
        Kind.REFUSAL,
        "A key would be sealed to a recovery group that is not in use for it, and that `agents` has not recorded",
        "Correct the group or the agents' files. If the change is intended, run `agents`",
        is_acceptable=False,
    ),
    Entry(
        "declined-group",
        Kind.REFUSAL,
        "A key would be sealed to a recovery group although an agent has declined the change to that group",
        "Correct the group's agents, or have the letter answered again. Then run `agents`",
        is_acceptable=False,
    ),
    Entry(
        "disk-key-without-layer",
        Kind.REFUSAL,
        "Agents have post-quantum keys, but the controller cannot add that layer to the shares of a new disk key",
        "Install `cryptography` 48 or later on the controller",
    ),
)
