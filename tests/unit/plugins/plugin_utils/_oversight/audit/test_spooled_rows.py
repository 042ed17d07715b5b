# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Spooled rows: the audit's outcome is the same, and a missing file or a false ID affects one host only."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from auditing import gathered_facts as made

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import private_key_info
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils._oversight.audit.conftest import sound_host


@pytest.fixture(autouse=True)
def directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Ansible's local temporary directory."""
    (tmp_path / "local").mkdir()
    monkeypatch.setattr("ansible.constants.DEFAULT_LOCAL_TMP", str(tmp_path / "local"))
    return tmp_path / "local"


def _gather(sent: dict) -> dict:
    def call(_step: None, _relay: None, _predicting: bool, **changed: object) -> HostReply:
        assert changed == {"spool": None, "search": None}, "the option is the controller's"
        return HostReply(False, sent["results"], None, sent)

    return private_key_info.run(ControllerTask({"spool": True}, None, False, "web1", "ops", call))


def _list_problems(result: dict) -> dict:
    return {host["host"]: host["problem"] for host in result["audit"]["hosts"] if not host["audited"]}


def test_the_outcome_is_the_same_and_the_files_are_removed(audit: Callable[..., dict], directory: Path) -> None:
    host = sound_host()
    host.key("/srv/open.key", made.new_key(), mode="0644")
    sent = {"web1": host.result(), "web2": sound_host().result()}
    spooled = {name: _gather(result) for name, result in sent.items()}
    assert "/srv/open.key" not in json.dumps(spooled) and "/etc/tls.pem" not in json.dumps(spooled)
    assert [path.stat().st_mode & 0o777 for path in directory.iterdir()] == [0o600, 0o600]
    outcome = audit(spooled)
    assert outcome == audit(sent) and outcome["audit"]["repairs"]["web1"][0]["key"] == "/srv/open.key"
    assert not list(directory.iterdir())
    assert _list_problems(audit(spooled)).keys() == {"web1", "web2"}, "not an empty fleet that passes"


@pytest.mark.parametrize("false_id", ["0" * 32, "x/../../outside", "", None, 5, ["a"]])
def test_a_false_id_reads_and_removes_nothing(audit: Callable[..., dict], directory: Path, false_id: object) -> None:
    (directory / "keyops-spool-x").mkdir()
    outside = directory.parent / "outside.json"
    outside.write_text('{"results": []}')
    result = audit({"web1": _gather(sound_host().result()), "web2": {"results": [], "spool_id": false_id}})
    assert _list_problems(result).keys() == {"web2"} and outside.exists()


def test_a_damaged_file_is_a_finding(audit: Callable[..., dict], directory: Path) -> None:
    spooled = _gather(sound_host().result())
    (path,) = directory.iterdir()
    path.write_text(path.read_text()[:100])
    assert _list_problems(audit({"web1": spooled})).keys() == {"web1"} and not path.exists()


def test_a_file_that_cannot_be_written_fails_the_task(directory: Path) -> None:
    directory.rmdir()
    with pytest.raises(FileError):
        _gather(sound_host().result())
