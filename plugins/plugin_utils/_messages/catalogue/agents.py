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
        "An agent's enrolment keeps the existing post-quantum key, which works but has another algorithm than a new "
        "one would get",
    ),
    Entry(
        "agents-without-layer",
        Kind.ADVICE,
        "The shares of all agents with a post-quantum key have that layer. Some agents have not enrolled such a key, "
        "which is optional",
        "Have them run `keyops-agent enrol` again, and use their new `agent.yml`",
        is_about_host=False,
    ),
    Entry(
        "share-does-not-open",
        Kind.ADVICE,
        "An agent's proof has recorded that a share does not open. That agent no longer counts in `status`, and the "
        "audit fails",
        "Notify the officer, who runs `status`",
        is_about_host=False,
    ),
    Entry(
        "prover-goes-last",
        Kind.ADVICE,
        "The prover of a new group has answered before the other agents, and gets another letter. The present agents "
        "keep their shares meanwhile",
        "Answer the next letter once they have taken over their shares",
        is_about_host=False,
    ),
    Entry(
        "old-shares-kept",
        Kind.ADVICE,
        "Replaced shares are kept, as they must be, until their successors have proven their keys and approved. The "
        "playbooks `agents` and `decide` fail anyway until then",
        "Run `agents`, and collect the replies to its letters",
        is_about_host=False,
    ),
    Entry(
        "letters-not-written",
        Kind.PROBLEM,
        "A recovery request is stored, but its letters were not written",
        "Correct the cause, and run `agents`",
    ),
    Entry(
        "letters-not-withdrawn",
        Kind.ADVICE,
        "A recovery is complete. Its letters are no longer needed, and the next run of `agents` withdraws them",
        "Run `agents`, which withdraws them",
        is_about_host=False,
    ),
    Entry(
        "keys-left-out-of-decision",
        Kind.ADVICE,
        "A decision about an owner's keys skips those to which it must not apply, such as held, destroyed or "
        "written-off keys and disk keys in use",
        is_about_host=False,
    ),
    Entry(
        "decision-lacks-approvals",
        Kind.ADVICE,
        "Nothing is destroyed before a quorum has approved. The playbook `decide` fails for that anyway",
        "Run `agents`, and collect the replies to its letters",
        is_about_host=False,
    ),
    Entry(
        "archives-not-destroyed",
        Kind.ADVICE,
        "Archives are kept because of a hold or a lack of valid approvals. The playbook `decide` fails for that anyway",
        is_about_host=False,
    ),
    Entry(
        "deposits-keep-destroyed-keys",
        Kind.ADVICE,
        "The vault's archives are destroyed as decided. No run can check or change the deposits that an escrow agency "
        "has",
        is_about_host=False,
    ),
    Entry(
        "group-change-pending",
        Kind.ADVICE,
        "A change of a group has yet to be recorded by `agents`, or awaits its agents' replies. Archived keys keep "
        "their group meanwhile, and the agents who stay can recover them",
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
        Kind.PROBLEM,
        "The handover to a new agent was declined, so archived keys keep their groups, and an outgoing agent keeps "
        "their shares",
        "Correct the agent's `agent.yml`, or have the letter answered again. Then run `agents`",
        is_about_host=False,
    ),
    Entry(
        "declined-agent-has-shares",
        Kind.PROBLEM,
        "An agent has shares of a host's keys, although the handover to that agent was declined",
        "Correct the agent's `agent.yml`, or have the letter answered again. Then run `agents`",
    ),
)
