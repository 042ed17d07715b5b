# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes what the playbooks ``hold`` and ``agents`` store at an officer's request."""

from __future__ import annotations

from plays import story
from recording import Fleet

OWNER = "alice@example.com"


def start(name: str) -> tuple[Fleet, story.Machine]:
    """Start a scenario with one archived key of alice."""
    fleet = Fleet(name)
    host = fleet.add_host("mail1", keyops_key_owner=OWNER)
    fleet.add_key(host, "mail", "key_agreement")
    fleet.play("apply")
    return fleet, host


def write_owner_hold() -> None:
    """Place a hold on an owner, and then archive another key of hers."""
    fleet, host = start("owner-hold")
    (held,) = fleet.list_archived_keys()
    fleet.play("hold", keyops_key_owner=OWNER, keyops_reason="a lawsuit")
    fleet.add_key(host, "later", "key_agreement")
    fleet.play("apply")
    (later,) = set(fleet.list_archived_keys()) - {held}
    fleet.finish(held=held, later=later)


def write_requested_proof() -> None:
    """Ask for a proof of all shares. The reply of agent-1 is in the inbox, and agent-2 has not answered."""
    fleet, _host = start("requested-proof")
    fleet.play("agents", succeeds=False, keyops_proof_sample="all")
    fleet.answer_letter(fleet.scene.agents[0])
    fleet.finish()


def write_recorded_group(name: str, is_declined: bool) -> None:
    """Add a third agent to the group. The present agents have not confirmed that, or one has declined it."""
    fleet, _host = start(name)
    fleet.scene.agents.append(story.make_agent(fleet.directory / "agents", "agent-3", "EC:P-256"))
    fleet.shared["keyops_recovery_groups"] = fleet.scene.groups()
    fleet.play("agents", succeeds=False)
    if is_declined:
        outbox = fleet.scene.vault_path.parent / "letters/outbox"
        (agent,) = [agent for agent in fleet.scene.agents if list(outbox.glob(f"{agent.name}-*"))]
        fleet.answer_letter(agent, "--decline", "an unknown person")
        fleet.play("agents", succeeds=False)
    fleet.finish()


def main() -> None:
    write_owner_hold()
    write_requested_proof()
    write_recorded_group("recorded-group", is_declined=False)
    write_recorded_group("declined-group", is_declined=True)


if __name__ == "__main__":
    main()
