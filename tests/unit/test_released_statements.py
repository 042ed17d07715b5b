# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code uses every kind of statement that a release stored (tests/released/write_statements.py)."""

from __future__ import annotations

import base64
import datetime
import hashlib
import json
import subprocess
from pathlib import Path

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DestroyedRefused, FrozenRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    post_quantum_keys,
    post_quantum_layer_open,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability import assessment, survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes, signing_register

ARCHIVES = sorted(Path(__file__).parents[1].glob("released/statements/*.tar.xz"))


class Released:
    """The unpacked archive. Each key has a group of the same name."""

    def __init__(self, folder: Path) -> None:
        self.scene, self.ids = story.Scene(folder), json.loads((folder / "ids.json").read_text())
        self.path, self.host = self.scene.vault_path, self.scene.machine("mail1")

    def agent(self, name: str) -> story.Agent:
        return story.Agent(name, self.scene.folder / "agents" / name)

    def groups(self, name: str, first: int = 1) -> list[dict]:
        agents = [self.agent(f"{name}-{number}").option() for number in range(first, first + 3)]
        return [{"name": name, "threshold": 2, "agents": agents}]

    def assess(self, name: str) -> assessment.Recoverability:
        with story.open_vault({"path": str(self.path)}, True) as vault:
            return survey.read_survey(vault, self.groups(name)).keys[self.ids[name]]

    def recover(self, name: str, *numbers: int) -> None:
        """With the stored request, or with a new one that these agents approve."""
        request_id = self.scene.ask(self.host, [self.ids[name]]) if numbers else self.ids[f"request {name}"]
        for number in numbers:
            self.agent(f"{name}-{number}").approve(self.path, request_id, "mail1")
        self.scene.recover(self.host, request_id, self.ids[name], "back.key")
        assert read_key_id((self.host.folder / "back.key").read_bytes()) == self.ids[name]


def read_key_id(key: bytes) -> str:
    return hashlib.sha256(host_side.openssl("pkey", "-pubout", "-outform", "DER", stdin=key)).hexdigest()


@pytest.fixture(name="old", params=ARCHIVES, ids=lambda path: path.name.partition(".")[0])
def _old(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Released:
    subprocess.run(["tar", "--extract", "--file", str(request.param), "--directory", str(tmp_path)], check=True)
    old = Released(tmp_path)
    # Requests, decisions and certificates expire.
    monkeypatch.setattr(times, "now", lambda: datetime.datetime.fromisoformat(old.ids["written"]))
    return old


@pytest.mark.parametrize("name", ["plain", "layered", "token"])
def test_requests_and_approvals(old: Released, name: str) -> None:
    old.recover(name)


def test_a_request_into_a_token(old: Released) -> None:
    assert old.agent("token-1").approve(old.path, old.ids["request into token"], "mail1")["changed"]


@pytest.mark.parametrize("name", ["handed", "completed", "lost", "reshared"])
def test_handovers(old: Released, name: str) -> None:
    leaving, recipient, successor = (old.agent(f"{name}-{number}") for number in (1, 3, 4))
    if name == "lost":
        recipient.repair(old.path, leaving, recipient, successor)
        successor.take_over(old.path, leaving)
    who = {"group": name} if name == "reshared" else {"agent": leaving.name}
    result = old.host.run("handover_completion", recovery_groups=old.groups(name, 2), **who)
    assert [row["state"] for row in result["results"]] == ([] if name == "completed" else ["completed"])
    old.recover(name, 3, 4)


def test_decisions_and_destruction_marks(old: Released) -> None:
    assert old.host.run("key_destruction", decision_id=old.ids["decision doomed"])["changed"]
    for name in ("doomed", "destroyed"):
        with pytest.raises(DestroyedRefused):
            old.recover(name, 1, 2)


def test_holds(old: Released) -> None:
    assert old.assess("held").key.holds == ("a lawsuit",) and not old.assess("released").key.holds
    old.host.run("key_hold", state="absent", decision_id=old.ids["decision held"])
    assert not old.assess("held").key.holds


def test_a_freeze_and_one_approval_to_unfreeze(old: Released) -> None:
    with pytest.raises(FrozenRefused):
        old.recover("frozen", 1, 2)
    old.agent("frozen-2").lift(old.path, old.ids["frozen"], old.ids["freeze"])
    old.recover("frozen", 1, 2)


def test_a_deposit_and_its_receipt(old: Released) -> None:
    assert old.assess("escrow").deposits == {"escrow": assessment.CURRENT}
    old.path = old.host.vault_path = old.scene.folder / "notary" / "deposit.db"
    assert old.host.run(
        "deposit_verification",
        depositor_certificate=old.agent("officer").option()["signing_certificate"],
        receipt=str(old.host.folder / "receipt"),
        signing_key=str(old.agent("escrow-1").folder / "signing.key"),
    )["changed"]
    old.recover("escrow", 1, 2)


def test_a_merged_proof_and_the_logs(old: Released) -> None:
    assert [agent.name for agent in old.assess("escrow").routes[0].proven] == ["escrow-1"]
    assert not old.host.run("vault_merge", copy=str(old.scene.folder / "copy" / "vault.db"))["changed"]
    log = old.host.run("lifecycle_log_info")
    assert log["valid"] and log["events"][-1]["action"] == "merge"


def test_the_signing_register_and_key_locations(old: Released) -> None:
    with story.open_vault({"path": str(old.path)}, True) as vault:
        assert signing_register.find_proven(vault, [old.ids["signing"], old.ids["plain"]]) == {old.ids["signing"]}
        assert old.ids["plain"] in location_notes.find_expected(vault, "mail1").values()


@pytest.mark.parametrize("name", ["plain", "layered"])
def test_delivered_passwords(old: Released, name: str) -> None:
    path, owner = old.ids[f"delivery {name}"], old.agent(f"{name}-1").folder
    with story.open_vault({"path": str(old.path)}, True) as vault:
        message = base64.b64decode(json.loads(vault.read([path])[path])["message"])
    if name == "layered":
        key = post_quantum_keys.read_file((owner / "post-quantum.key").read_bytes(), None)
        message = post_quantum_layer_open.remove_layer(message, key, path.rpartition("/")[2])
    password = host_side.openssl("cms", "-decrypt", "-inform", "DER", "-inkey", owner / "encryption.key", stdin=message)
    command = ("pkcs12", "-in", old.host.folder / f"{name}.p12", "-nodes", "-passin", "stdin")
    assert read_key_id(host_side.openssl(*command, stdin=password)) == old.ids[name]
