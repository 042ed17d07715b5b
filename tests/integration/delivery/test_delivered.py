# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``provision``, ``archive`` and ``deliver`` of one inventory agree: a key that its owner has is not made again."""

from __future__ import annotations

from pathlib import Path

import pytest
from plays import local_play, story

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def scene(tmp_path_factory: pytest.TempPathFactory) -> story.Scene:
    return story.create_scene(tmp_path_factory.mktemp("delivered"))


def test_a_delivered_key_is_not_made_again(scene: story.Scene) -> None:
    host = scene.machine("station")
    (scene.folder / "plays").mkdir()
    controller = local_play.Controller(scene.folder / "plays")
    alice, bob, server = (host.folder / f"{name}.key" for name in ("alice", "bob", "server"))
    outbox = host.folder / "outbox"
    outbox.mkdir()

    def exported(key: Path) -> dict:
        return {
            "dest": f"{outbox}/{key.stem}.p8",
            "format": "pkcs8",
            "password": "of a test",
            "keys": [{"key": str(key)}],
        }

    request = {"path": f"{host.folder}/alice.csr", "subject": "CN=Alice"}
    variables = {
        "keyops_keys": [
            {
                "key": str(key),
                "usage": "key_agreement",
                "algorithm": "ec-p256",
                **({"request": request} if key == alice else {}),
            }
            for key in (alice, bob, server)
        ],
        "keyops_exports": [exported(alice)],
        "keyops_vault": {"path": str(scene.vault_path), "create": True},
        "keyops_recovery_groups": scene.groups(),
        "keyops_state_dir": f"{host.folder}/state",
        "keyops_strict": True,
    }
    controller.playbook(host, "provision deliver", variables)
    assert (alice.exists(), bob.exists(), (outbox / "alice.p8").exists()) == (False, True, True)

    # Bob's export is new, so his key stays until it is delivered.
    variables["keyops_exports"].append(exported(bob))
    output = controller.playbook(host, "provision archive deliver provision", variables)
    *before, delivered, after = local_play.parse_changed_counts(output, host)
    assert before == [0, 0] and delivered == after > 0, output
    assert (alice.exists(), bob.exists(), server.exists()) == (False, False, True)
    assert (outbox / "bob.p8").exists()
