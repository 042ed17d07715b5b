# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No task reads an object of the vault twice: what it needs is read once, and then decided from."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import pytest
from plays import story
from rotation import rotating

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.discovery import mounts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.host_retirement import SYSTEM_VOLUME
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

HOST_NOTE = re.compile(r"places/[0-9a-f]{64}/\d+")


@pytest.fixture(autouse=True)
def _each_object_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Fail a task that reads an object again; but for the log and the end of a host's notes, which both move."""
    reads: Counter[str] = Counter()
    read, run = SqliteVault._read, story.Machine.run

    def counting(vault: SqliteVault, paths: list[str]) -> dict[str, bytes]:
        found = read(vault, paths)
        ends = {path for path in paths if HOST_NOTE.fullmatch(path) and path not in found}
        reads.update(path for path in paths if not (path.startswith("events/") or path in ends))
        return found

    def checked(machine: story.Machine, module: str, **options: object) -> dict:
        reads.clear()
        result = run(machine, module, **options)
        assert [path for path, number in reads.items() if number > 1] == [], module
        return result

    monkeypatch.setattr(SqliteVault, "_read", counting)
    monkeypatch.setattr(story.Machine, "run", checked)


def test_from_generation_to_recovery(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    # The test's directory may be on another volume, from which a removal also looks for other holders.
    monkeypatch.setattr(mounts, "classify", lambda paths: dict.fromkeys(paths, SYSTEM_VOLUME))
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.generate(host, "sign.key", "signature", "ed25519")
    for dummy in ("new", "again"):
        scene.archive(host)
    request = {"path": str(host.folder / "mail.csr"), "subject": "CN=mail"}
    host.run("csr", keys=[{"key": str(host.folder / "mail.key"), **request}])
    host.run("recovery_request", key_owner=host.name, reason="all keys", **scene.requester(host))
    request_id = scene.ask(host, [key_id])
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, host.name)
    (host.folder / "mail.key").unlink()
    scene.recover(host, request_id, key_id)
    scene.prove_once()
    host.run("private_key", keys=[{"key": str(host.folder / "mail.key"), "state": "absent"}])


def test_a_rotation(scene: story.Scene, tmp_path: Path) -> None:
    rotated = rotating.RotationHost(scene, scene.machine("mail1"), rotating.create_ca(tmp_path))
    assert rotated.rotate()
    rotated.check_finished()
