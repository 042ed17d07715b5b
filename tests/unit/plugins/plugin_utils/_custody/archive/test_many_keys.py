# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The work for a host grows with its keys, and not with their square."""

from __future__ import annotations

from harness.counted_calls import count_calls
from plays import story

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options


def test_ten_times_the_keys_are_ten_times_the_work(scene: story.Scene) -> None:
    def provision(number: int) -> None:
        host = scene.machine(f"mail{number}")
        keys = [
            {"key": str(host.folder / f"{index}.key"), "usage": "key_agreement", "algorithm": "P-256"}
            for index in range(number)
        ]
        groups = [{"name": "office", "threshold": 2, "agents": [agent.option() for agent in scene.agents]}]
        for dummy in ("new", "again"):
            host.run("private_key", keys=key_options(keys, "private_key"))
            archived = key_options(keys, "key_archive")
            host.run("key_archive", keys=archived, key_owner=host.name, recovery_groups=groups)

    provision(1)  # what is loaded and remembered once
    assert count_calls(lambda: provision(300)) < 11 * count_calls(lambda: provision(30))
