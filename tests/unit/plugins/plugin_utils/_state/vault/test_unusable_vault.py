# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A vault that takes nothing is refused before the host changes anything."""

from __future__ import annotations

import pytest
from plays import story
from rotation.rotating import RotationHost, create_ca

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._state.vault.scripted_server import (
    ScriptedServer,
)

#: What the server answers of its health, the engine or its configuration, and the error.
UNUSABLE = [
    ({"config": (200, {"data": {"delete_version_after": "768h0m0s"}})}, errors.ArchiveExpires),
    ({"engine": (403, {"errors": ["1 error occurred:\n\t* permission denied\n\n"]})}, errors.VaultForbidden),
    ({"engine": (200, {"data": {"type": "kv", "options": {"version": "1"}}})}, errors.NotAVault),
    ({"health": (503, {"sealed": True})}, errors.VaultSealed),
    ({"health": (404, {})}, errors.NotAVault),
]


def vault_of(server: ScriptedServer) -> dict:
    return {"backend": "openbao", "url": server.url, "mount": "m", "auth_method": "token", "token": "t", "timeout": 1}


@pytest.mark.parametrize(("answers", "refused"), UNUSABLE)
@pytest.mark.parametrize("usage", ["signature", "key_agreement"])
def test_no_key_is_made(scene: story.Scene, answers: dict, refused: type[Exception], usage: str) -> None:
    host = scene.machine("mail1")
    keys = [{"key": str(host.folder / "new.key"), "usage": usage, "algorithm": "ec-p256"}]
    with ScriptedServer(None, **answers) as server, pytest.raises(refused):
        host.run("private_key", keys=keys, vault=vault_of(server))
    assert (host.calls, list(host.folder.glob("*"))) == ([], [])


def test_no_key_takes_anothers_place(scene: story.Scene) -> None:
    rotated = RotationHost(scene, scene.machine("mail1"), create_ca(scene.folder))
    path = rotated.host.folder / "tls"
    successor = {"key": f"{path}.key.next", "usage": "authentication", "algorithm": "ec-p256"}
    rotated.host.run("private_key", keys=[successor])
    before = rotated.files()
    for answers, refused in UNUSABLE:
        with ScriptedServer(None, **answers) as server, pytest.raises(refused):
            rotated.host.run("key_rotation", keys=[{"key": f"{path}.key"}], vault=vault_of(server))
        assert rotated.files() == before
    assert rotated.host.run("key_rotation", keys=[{"key": f"{path}.key"}])["results"][0]["state"] == "switched"
