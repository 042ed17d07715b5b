# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A rotation on a token that is killed: the next one finishes it. Whole rotations are in test_token_life.py."""

from __future__ import annotations

import json
import random
import sys
import time
from pathlib import Path

import pytest
from harness import soak
from hsm import token_scene, tokens
from hsm.token_host import TokenHost
from plays import story
from rotation.successors import list_successors

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options

_AT_RANDOM = ""
_DIE_AFTER_REMOVAL = """
import itertools, os
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import key_pairs
def destroy(item, label=None, real=key_pairs.destroy_object, counter=itertools.count(1)):
    real(item, label)
    if next(counter) == {}:
        os._exit(9)
key_pairs.destroy_object = destroy
"""
# What SoftHSM leaves if it is killed in C_CopyObject: it stores the copy first, and then applies the new label.
_DIE_IN_COPY = """
import os
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import renaming
def copy(key_objects, label):
    for item in key_objects:
        if item.kind == {!r}:
            item.handle.copy({{renaming.Attribute.TOKEN: True}})
            os._exit(9)
        real([item], label)
real = renaming._copy_with_label
renaming._copy_with_label = copy
"""


@pytest.mark.full
def test_a_killed_switch_is_finished_by_the_next(tmp_path: Path) -> None:
    """On SoftHSM, where a key gets another label only as another object."""
    scene = story.Scene(tmp_path, token_scene.create_wrapping_agents(tmp_path / "agents"))
    host = token_scene.Host(scene, "mail1", ("ops",))
    seen = TokenHost(host.store, "ops", tmp_path / "state").seen
    keys = [
        {"key": host.key(label)["key"], "pin": host.pin, "usage": usage, "algorithm": "ec-p256"}
        for label, usage in (("mail", "key_agreement"), ("tls", "authentication"))
    ]
    groups = {"key_owner": "mail1", "recovery_groups": scene.groups()}
    host.machine.run("private_key", keys=key_options(keys, "private_key"))
    rotated = key_options(keys, "key_rotation")
    deaths = [_DIE_AFTER_REMOVAL.format(count) for count in (1, 3, 5, 7)]  # within each of the four removed pairs
    deaths += [_DIE_IN_COPY.format(kind) for kind in ("public_key", "private_key")]
    deaths += [_AT_RANDOM] * soak.times(3)
    for death in deaths:
        key_ids = [row["key_id"] for row in host.machine.run("key_rotation_info", keys=rotated)["results"]]
        rows = host.machine.run("key_rotation_info", keys=rotated, key_ids=key_ids)["results"]
        coming = list_successors(keys, rows, rotated)
        made = host.machine.run("private_key", keys=key_options(coming, "private_key"))["results"]
        archived = host.machine.run("key_archive", keys=key_options(coming, "key_archive"), **groups)["results"]
        assert archived[0]["key_id"] == made[0]["key_id"]
        _kill_a_switch(host, rotated, death)
        done = host.machine.run("key_rotation", keys=rotated)
        assert done["changed"], done
        host.machine.run("key_rotation", keys=rotated, state="announced")
        labels = seen()  # which fails when a label has two keys
        assert [labels[label]["Private"] for label in ("mail", "tls")] == [row["key_id"][:40] for row in made]
        assert labels[f"mail.{key_ids[0][:16]}"]["Public"] == key_ids[0][:40]
        assert not [label for label in labels if label.endswith(".next")]


class Killed(Exception):
    """The host's process is gone."""


def _kill_a_switch(host: token_scene.Host, rotated: list[dict], death: str) -> None:
    """Run a switch in a process that the code in ``death`` ends, or that is killed at a random time after its start."""
    begun = host.machine.folder / "state" / "rotations"

    def step(flow: str, task: list) -> dict:
        if task[2] != "switch":
            return whole(flow, task)
        with host.store.process([sys.executable, "-c", death + tokens._STEP]) as process:
            assert process.stdin is not None
            process.stdin.write(json.dumps({"flow": flow, "task": task, "now": None, "accepted": []}))
            process.stdin.close()
            assert death == _AT_RANDOM or process.wait(120) == 9
            while process.poll() is None and not (begun.exists() and list(begun.iterdir())):
                time.sleep(0.005)
            time.sleep(random.uniform(0, 0.3))
        raise Killed

    whole = host.store.step
    host.store.step = step  # type: ignore[method-assign]
    try:
        with pytest.raises(Killed):
            host.machine.run("key_rotation", keys=rotated)
    finally:
        host.store.step = whole  # type: ignore[method-assign]
