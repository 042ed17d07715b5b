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
    Entry(
        "group-change-against-policy",
        Kind.ADVICE,
        "A change of a recovery group violates a rule that the policy does not enforce",
        "Correct the group, or the policy",
        is_about_host=False,
    ),
    Entry(
        "agent-key-other-algorithm",
        Kind.ADVICE,
        "An agent's existing post-quantum key has another algorithm than the task asks for, and is kept",
    ),
    Entry(
        "agents-without-layer",
        Kind.ADVICE,
        "Some agents have no post-quantum key, so their shares do not get that layer",
        "Have them run `keyops-agent enrol` again, and use their new `agent.yml`",
        is_about_host=False,
    ),
    Entry(
        "layer-not-added",
        Kind.ADVICE,
        "The controller cannot add the post-quantum layer to the stored shares",
        "Install `cryptography` 48 or later on the controller",
        is_about_host=False,
    ),
    Entry(
        "share-does-not-open",
        Kind.ADVICE,
        "An agent's proof has failed for a share",
        "Notify the officer, who runs `status`",
        is_about_host=False,
    ),
    Entry(
        "prover-goes-last",
        Kind.ADVICE,
        "The prover of a new group has answered before the other agents",
        "Answer the next letter once they have taken over their shares",
        is_about_host=False,
    ),
    Entry(
        "old-shares-kept",
        Kind.ADVICE,
        "Replaced shares are not destroyed before their successors have proven their keys and approved",
        "Run `agents`, and collect the replies to its letters",
        is_about_host=False,
    ),
    Entry(
        "letters-not-written",
        Kind.ADVICE,
        "A recovery request is stored, but its letters were not written",
        "Correct the cause, and run `agents`",
        is_about_host=False,
    ),
    Entry(
        "letters-not-withdrawn",
        Kind.ADVICE,
        "A recovery is complete, but its letters are still open",
        "Run `agents`, which withdraws them",
        is_about_host=False,
    ),
    Entry(
        "keys-left-out-of-decision",
        Kind.ADVICE,
        "A decision cannot include some keys of its owner",
        is_about_host=False,
    ),
    Entry(
        "decision-lacks-approvals",
        Kind.ADVICE,
        "Too few agents have approved a destruction",
        "Run `agents`, and collect the replies to its letters",
        is_about_host=False,
    ),
    Entry(
        "archives-not-destroyed",
        Kind.ADVICE,
        "A decision has not destroyed all of its keys' archives",
        is_about_host=False,
    ),
    Entry(
        "deposits-keep-destroyed-keys",
        Kind.ADVICE,
        "Escrow deposits may still hold keys whose archives were destroyed",
        is_about_host=False,
    ),
    Entry(
        "group-change-pending",
        Kind.ADVICE,
        "Archived keys are not sealed to a changed group before its present agents have confirmed the change",
        "Run `agents`, and collect the replies to its letters",
        is_about_host=False,
    ),
    Entry(
        "group-change-without-quorum",
        Kind.PROBLEM,
        "The change of a group is pending, and the agents who stay are too few to recover its archived keys",
        "Run `agents`, and collect the replies to its letters. List the agents who cannot answer in the group's `lost`",
        is_acceptable=False,
    ),
    Entry(
        "handover-declined",
        Kind.ADVICE,
        "Archived keys keep their recovery groups, because the handover to a new agent was declined",
        "Correct the agent's `agent.yml`, or have the letter answered again. Then run `agents`",
        is_about_host=False,
    ),
    Entry(
        "declined-agent-has-shares",
        Kind.ADVICE,
        "An agent has shares of a host's keys, although the handover to that agent was declined",
        "Correct the agent's `agent.yml`, or have the letter answered again. Then run `agents`",
    ),
)
