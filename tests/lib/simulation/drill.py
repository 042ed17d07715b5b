# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Ask the product what it says about the archive, and try what it can really recover. Neither changes the world."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FormatError,
    ObjectNotFound,
    RecoveryError,
    Refusal,
)
from simulation import age_format, pki, services
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.vault_reader import copy_vault
from simulation.world import World


@contextlib.contextmanager
def _copy_scene(world: World) -> Iterator[story.Scene]:
    """Provide a copy of the vault, and a controller that has never seen it."""
    with tempfile.TemporaryDirectory(dir=world.directory) as name, mock.patch.dict(os.environ, XDG_STATE_HOME=name):
        scene = story.Scene(Path(name))
        scene.vault_path.parent.mkdir(mode=0o700)
        copy_vault(world.vault_path, scene.vault_path)
        yield scene


def read_status(world: World) -> dict[str, dict]:
    """Return, by key ID, the rows that the playbook ``status`` writes."""
    return {row["key_id"]: row for row in read_status_file(world)["keys"]}


def read_status_file(world: World) -> dict:
    """Return all that the playbook ``status`` writes."""
    with _copy_scene(world) as scene:
        path = scene.folder / "status.json"
        variables = {"keyops_vault": {"path": str(scene.vault_path), "create": True}, "keyops_status_file": str(path)}
        outcome = playbooks.play(world.build_site(), Run("status", variables))
        assert path.exists(), outcome.message
        return json.loads(path.read_text())


def can_recover(world: World, key_id: str, owner: str, disk_key: bytes | None = None) -> bool:
    """Return whether the product restores a key to a new host once all of today's agents have tried to approve."""
    with _copy_scene(world) as scene:
        host = scene.machine("new")
        shutil.copy(world.officer_key, host.folder / "requester.key")
        shutil.copy(world.officer_certificate, host.folder / "requester.pem")
        destination = {"keys": [{"key_id": key_id, "key": str(host.folder / "mail.key")}]} if disk_key else {}
        try:
            request_id = scene.ask(host, [key_id], owner=owner, **destination)
            for agent in world.office.list_current():
                with contextlib.suppress(RecoveryError):  # the agent has no share
                    agent.files.approve(scene.vault_path, request_id, owner, allow_file=agent.files.wraps)
            scene.recover(host, request_id, key_id)
        except (RecoveryError, Refusal, ObjectNotFound, FormatError):
            return False
        if disk_key:
            return (host.folder / "mail.key").read_bytes() == disk_key
        content = (host.folder / "mail.key").read_bytes()
        (recovered,) = age_format.list_identities(content) or [services.load_private_key(content)]
        return pki.compute_key_id(recovered.public_key()) == key_id
