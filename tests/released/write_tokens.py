# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes a SoftHSM token with two pending rotations: ``mail`` before its switch, and ``tls`` after it."""

from __future__ import annotations

from hsm import token_scene
from plays import story
from recording import start_scenario, write_facts
from rotation.successors import list_successors

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options


def provision(scene: story.Scene, host: story.Machine, items: list[dict]) -> list[str]:
    """Generate keys, archive those that decrypt, and return all key IDs."""
    generated = host.run("private_key", keys=key_options(items, "private_key"))
    host.run("key_archive", keys=key_options(items, "key_archive"), key_owner=host.name, recovery_groups=scene.groups())
    return [row["key_id"] for row in generated["results"]]


def main() -> None:
    directory = start_scenario("token")
    agents = token_scene.create_wrapping_agents(directory / "agents", ("agent-1", "agent-2"))
    scene = story.Scene(directory, agents)
    scene.requester(scene.machine("rescue"))
    token = token_scene.Host(scene, "mail1", ("ops",))
    host = token.machine
    mail = token.key("mail", usage="key_agreement", algorithm="ec-p256")
    tls = token.key("tls", usage="authentication", algorithm="ec-p256")
    items = [mail, tls]
    old_ids = provision(scene, host, items)

    rotated = key_options(items, "key_rotation")
    plan = host.run("key_rotation_info", keys=rotated, key_ids=old_ids)["results"]
    new_ids = provision(scene, host, list_successors(items, plan, rotated))
    host.run("key_rotation", keys=key_options([tls], "key_rotation"))

    labels = ("mail", "tls")
    write_facts(directory, items=items, pin=token.pin, old=dict(zip(labels, old_ids)), new=dict(zip(labels, new_ids)))


if __name__ == "__main__":
    main()
