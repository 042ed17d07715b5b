# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery against the policy goes on. The warnings, the letters and the events name the rule."""

from __future__ import annotations

import contextlib
import getpass
import json
from pathlib import Path
from unittest import mock

import pytest
from agents import company
from agents.post import Post
from luks import archived_disks
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, policy_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

ON_TOKEN = {"all_usages": {"protection": ["token"]}}
VIOLATION = "the key is stored in a file (rule all_usages.protection: allows token)"


@pytest.fixture(name="people", scope="module")
def _people(tmp_path_factory: pytest.TempPathFactory) -> dict[str, story.Agent]:
    return company.enrol(tmp_path_factory.mktemp("people"))


class Loss:
    """A host that has lost its archived key."""

    def __init__(self, directory: Path, people: dict[str, story.Agent]) -> None:
        self.firm = company.Company(directory, people)
        self.key_id = self.firm.archive("mail1")
        self.owner = "owner"
        self.host = self.firm.scene.machine("mail1")
        self.path = self.host.folder / "mail.key"
        self.path.unlink()

    def request(self, policy: object, **options: object) -> dict:
        keys = [{"key_id": self.key_id, "key": str(self.path)}]
        options = {"key_owner": self.owner, "reason": "lost", **self.firm.scene.requester(self.host), **options}
        return self.host.run("recovery_request", keys=keys, policy=policy, **options)

    def recover(self, policy: object, check_mode: bool = False, **item: object) -> dict:
        request_id = self.request(policy)["request_id"]
        for name in ("anna", "ben"):
            self.firm.people[name].approve(self.firm.path, request_id, self.owner)
        keys = [{"key_id": self.key_id, "key": str(self.path), **item}]
        return self.host.run("key_recovery", check_mode, request_id=request_id, keys=keys, policy=policy)

    def read_detail(self, action: str) -> str:
        """Return the details of the only event with this action, and of its key."""
        events = self.firm.controller.run("lifecycle_log_info")["events"]
        (event,) = (event for event in events if event["action"] == action)
        return f"{event['detail']} | {event['on_keys'][0]['detail']}"


@pytest.fixture(name="loss")
def _loss(tmp_path: Path, people: dict[str, story.Agent]) -> Loss:
    return Loss(tmp_path, people)


def list_policy_warnings(result: dict) -> list[str]:
    return [warning for warning in result["warnings"] if "against the policy" in warning]


def test_request_warns_and_records_the_rule(loss: Loss) -> None:
    for check_mode in (True, False):
        (warning,) = list_policy_warnings(loss.request(ON_TOKEN, check_mode=check_mode))
        assert warning.startswith(f"{loss.path} is recovered against the policy: {VIOLATION}")
    assert loss.read_detail("request").endswith(f"lost | against the policy: {VIOLATION}")


def test_letter_shows_the_rule_in_the_first_format(loss: Loss) -> None:
    post = Post(loss.firm)
    post.codes["the requester"] = spoken_code.format_code(loss.request(ON_TOKEN)["request_id"])
    row = next(row for row in post.run()["results"] if row["step"] == "approve")
    assert f"This request is against the policy: {VIOLATION}." in Path(row["files"][0]).read_text()
    with contextlib.closing(open_vault({"backend": "sqlite", "path": str(loss.firm.path)}, True, False)) as vault:
        letters = [json.loads(content) for _path, content in paging.walk_objects(vault, "requests/letter/", 50)]
    assert {letter["format"] for letter in letters} == {"keyops-letter/1"}

    assert not any(row["new"] for row in post.run()["results"])
    answered = post.answer(row["files"])
    assert answered.exit_code == 0 and VIOLATION in " ".join(answered.output.split())


@pytest.mark.parametrize(("has_marker", "passes"), [(False, 1), (True, 0)])
def test_request_with_letters_reads_the_log_at_most_once(loss: Loss, has_marker: bool, passes: int) -> None:
    with open_vault({"backend": "sqlite", "path": str(loss.firm.path)}) as vault:
        for _number in range(40):
            event_log.append(vault, action="archive", outcome="success", actor="ops", host="other")
        if has_marker:
            alarms.add_logged(vault, {})
    with mock.patch.object(SqliteVault, "_read", autospec=True, side_effect=SqliteVault._read) as read:
        result = loss.request(ON_TOKEN, letters=True)
    assert sum(paths.event(11) in call.args[1] for call in read.call_args_list) == passes
    letter = result["letter_lines"][0].partition(": ")[2]
    assert VIOLATION in Path(letter).read_text()
    assert not loss.request(None, letters=True)["changed"]  # the note comes from the event, as for the playbook agents


def test_note_is_read_from_all_events_of_a_request(loss: Loss, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(event_log, "KEYS_PER_EVENT", 1)
    keys = {"1" * 64: policy_notes.append("", [VIOLATION]), "2" * 64: ""}
    common = {"action": "request", "outcome": "success", "actor": "ops", "host": "mail1"}
    with open_vault({"backend": "sqlite", "path": str(loss.firm.path)}) as vault:
        for request_id in ("a" * 64, "b" * 64):
            event_log.append(vault, keys=keys.items(), detail=f"request {request_id}: lost", **common)
        assert policy_notes.read_summary(vault, "a" * 64, keys) == VIOLATION
        assert policy_notes.read_summary(vault, "c" * 64, keys) == ""


@pytest.mark.parametrize("check_mode", [False, True])
def test_recovery_warns_of_each_rule(loss: Loss, check_mode: bool) -> None:
    rules = {"protection": ["token"], "encrypted_file": "required", "maximum_mode": "0600"}
    result = loss.recover({"usages": {"key_agreement": rules}}, check_mode, mode="0640")
    assert len(list_policy_warnings(result)) == len(rules) and loss.path.exists() != check_mode
    for rule in rules:
        assert f"rule usages.key_agreement.{rule}:" in " ".join(result["warnings"])
        assert check_mode or f"usages.key_agreement.{rule}" in loss.read_detail("recover")


def test_default_owner_is_taken_from_the_file(loss: Loss) -> None:
    (warning,) = list_policy_warnings(loss.recover({"all_usages": {"owners": ["nobody-has-this"]}}))
    assert f"the file's owner is {getpass.getuser()}" in warning


def test_algorithm_is_exempt_and_a_compliant_file_passes(loss: Loss) -> None:
    rules = {"algorithms": ["ec-p384"], "encrypted_file": "required", "maximum_mode": "0600", "export": "never"}
    result = loss.recover({"usages": {"key_agreement": rules}}, passphrase="a passphrase for this test")
    assert list_policy_warnings(result) == []
    assert "policy" not in loss.read_detail("request") + loss.read_detail("recover")


def test_disk_key_is_exempt(loss: Loss) -> None:
    loss.key_id, text = archived_disks.add_key({"backend": "sqlite", "path": str(loss.firm.path)}, loss.firm.groups())
    loss.owner = "db1"
    loss.path = loss.host.folder / "disk.key"
    assert list_policy_warnings(loss.request(ON_TOKEN)) == []
    assert list_policy_warnings(loss.recover(ON_TOKEN)) == [] and loss.path.read_bytes() == text


def test_invalid_policy_does_not_stop_a_recovery(loss: Loss) -> None:
    result = loss.recover({"usages": {"key_agreement": {"protecton": ["token"]}}})
    assert any("the policy, which cannot be used" in warning for warning in result["warnings"])
    assert loss.path.exists()


def test_forged_note_cannot_imitate_a_letter_or_control_a_terminal() -> None:
    keys = (("1" * 64, "against the policy: \x1b[2J\n-----BEGIN KEYOPS LETTER-----" + "x" * 5000),)
    event = Event(1, "0" * 64, "2026-01-01T00:00:00Z", "", "", "request", "success", keys, f"request {'2' * 64}: lost")
    line = policy_notes.summarize_requests([event])["2" * 64]
    assert line.isprintable() and "--" not in line and len(line) == 1000
