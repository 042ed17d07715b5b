# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""keyops_serial: a service that does not come back stops later batches, and any other failure affects only its host."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from faults.outside import key_id
from plays.local_play import CHECKOUT

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import batch_sizes

#: In place of ssh: the host "lost" answers once, and every other connection fails as it does with ssh.
SSH = """#!/bin/sh
case "$*" in *lost*) mkdir "$0.used" 2>/dev/null && exit 0;; esac
echo "No route to host" >&2
exit 255
"""
SERVICE_DOWN = [{"set_fact": {"__keyops_service_down": True}}, {"fail": {"msg": "nginx did not come back"}}]


@dataclass(frozen=True)
class Run:
    status: int
    text: str

    @property
    def failed(self) -> list[str]:
        """Return the hosts that the recap marks as failed."""
        return re.findall(r"^(\w+) +: ok=.* failed=[1-9]", self.text, re.MULTILINE)

    @property
    def report(self) -> str:
        """Return the output of the last play."""
        return self.text.rpartition("PLAY [Finish]")[2]


class Fleet:
    """Local hosts with one key each."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.hosts: dict[str, dict] = {}

    def add(self, name: str, **variables) -> None:
        key = {"key": f"{self.directory}/{name}.key", "usage": "signature", "algorithm": "ec-p256"}
        self.hosts[name] = {"keyops_keys": [key], "keyops_state_dir": f"{self.directory}/{name}.state", **variables}

    def add_unreachable(self, name: str) -> None:
        ssh = self.directory / "ssh"
        ssh.write_text(SSH)
        ssh.chmod(0o700)
        self.add(name, ansible_connection="ssh", ansible_ssh_executable=str(ssh))

    def write(self, name: str, content: object) -> str:
        (self.directory / name).write_text(json.dumps(content))
        return str(self.directory / name)

    def run(self, playbook: str, *arguments: str) -> Run:
        common = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
        inventory = self.write("inventory.json", {"all": {"hosts": self.hosts, "vars": common}})
        name = playbook if "." in playbook else f"keyops.lifecycle.{playbook}"
        command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", inventory, name, *arguments]
        done = subprocess.run(
            command,
            cwd=self.directory,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=600,
        )
        return Run(done.returncode, done.stdout + done.stderr)

    def read_keys(self) -> dict[str, str]:
        return {path.stem: path.read_text() for path in self.directory.glob("*.key")}


@pytest.fixture
def fleet(tmp_path: Path) -> Fleet:
    return Fleet(tmp_path)


def test_a_failure_affects_only_its_host_even_if_that_is_the_whole_batch(fleet: Fleet) -> None:
    fleet.add_unreachable("off")
    fleet.add_unreachable("lost")
    fleet.add("wrong", keyops_on_refusal="ignore")
    fleet.add("good")
    run = fleet.run("provision", "-e", "keyops_serial=1")
    assert (run.status, run.failed) == (2, ["lost", "off", "wrong"]), run.text
    assert list(fleet.read_keys()) == ["good"]
    for host, cause in (("off", "unreachable.*No route"), ("lost", "unreachable.*No route"), ("wrong", "on_refusal")):
        assert re.search(rf"fatal: \[{host}\].*{cause}", run.report), run.text
    assert run.text.count("TASK [Summarize") == 1 and "good.key" in run.report


def test_a_service_that_does_not_come_back_stops_later_batches_and_plays(fleet: Fleet) -> None:
    fleet.add("a", keyops_rotation_notify=fleet.write("broken.yml", [{"include_tasks": "missing.yml"}]))
    fleet.add("b", keyops_rotation_notify=fleet.write("down.yml", SERVICE_DOWN))
    secret = [{"fail": {"msg": "a-secret"}, "no_log": True}]
    fleet.add("c", keyops_rotation_notify=fleet.write("secret.yml", secret))
    fleet.add("d")
    fleet.add("e")
    for name in fleet.hosts:
        command = ["openssl", "genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"]
        subprocess.run([*command, "-out", fleet.directory / f"{name}.key"], check=True)
    old_keys = fleet.read_keys()
    key_ids = [key_id(fleet.directory / f"{name}.key") for name in fleet.hosts]

    variables = {"keyops_serial": [1, "40%"], "keyops_rotate_key_ids": key_ids}
    later = {"hosts": "all", "gather_facts": False, "tasks": [{"debug": {"msg": "a later play"}}]}
    site = fleet.write("site.json", [{"import_playbook": "keyops.lifecycle.rotate", "vars": variables}, later])
    run = fleet.run(site)
    assert (run.status, run.failed) == (2, ["a", "b", "c"]), run.text
    assert "Not started, because a service on b did not come back: d, e. Correct" in run.text
    assert re.search(r"fatal: \[b\].*nginx did not come back", run.report), run.text
    assert "a-secret" not in run.report and "a later play" not in run.text
    assert [fleet.read_keys()[name] == old_keys[name] for name in "de"] == [True, True]


def test_check_mode_predicts_all_batches_and_succeeds(fleet: Fleet) -> None:
    fleet.add("a")
    fleet.add("b", keyops_serial=5)  # -e overrides it
    run = fleet.run("provision", "-e", "keyops_serial=50%", "--check")
    assert (run.status, fleet.read_keys()) == (0, {}), run.text
    assert run.text.count("PLAY [Provision keys]") == 2
    assert len(re.findall(r"\.key.*: would be", run.report)) == 2, run.text


def test_a_strict_host_with_a_mistake_stops_no_other_batch(fleet: Fleet) -> None:
    fleet.add("a", keyops_strict=True, keyops_polcy="default")
    fleet.add("b")
    run = fleet.run("provision", "-e", "keyops_serial=1")
    assert (run.status, run.failed, list(fleet.read_keys())) == (2, ["a"], ["b"]), run.text
    assert "did you mean keyops_policy?" in run.text


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("playbook", ["provision", "rotate"])
def test_a_value_in_the_inventory_is_refused(fleet: Fleet, playbook: str) -> None:
    fleet.add("a")
    fleet.add("b", keyops_serial=1)
    run = fleet.run(playbook)
    assert (run.status, fleet.read_keys()) == (2, {}), run.text
    assert "keyops_serial is set for b" in run.text and "-e keyops_serial=1" in run.text


def test_a_value_that_arrives_after_the_playbook_was_loaded_is_refused(fleet: Fleet) -> None:
    fleet.add("a")
    fleet.write("inner.json", [{"import_playbook": "keyops.lifecycle.provision"}])
    run = fleet.run(fleet.write("outer.json", [{"import_playbook": "inner.json", "vars": {"keyops_serial": 1}}]))
    assert (run.status, fleet.read_keys()) == (2, {}), run.text
    assert "keyops_serial is set for a" in run.text


def test_an_invalid_value_is_refused_in_the_first_play(fleet: Fleet) -> None:
    fleet.add("a")
    run = fleet.run("rotate", "-e", "keyops_serial=one")
    assert run.status == 2, run.text
    assert 0 < run.text.count("\nTASK [") <= 2, run.text
    assert "not a valid batch size" in run.text


@pytest.mark.parametrize("value", [None, "", True, -1, 1.5, "0%", "101%", "1,2", "[1, 2]", [], [1, "x"], [[1]], {}])
def test_invalid_batch_sizes(value: object) -> None:
    with pytest.raises(InventoryMistake, match="keyops_serial"):
        batch_sizes.require_valid(value)


@pytest.mark.parametrize("value", [0, 1, "12", "5%", "100%", [1, "2", "25%"]])
def test_valid_batch_sizes(value: object) -> None:
    batch_sizes.require_valid(value)


def test_without_batches_the_last_play_has_no_task(fleet: Fleet) -> None:
    fleet.add("a")
    run = fleet.run("provision", "--check")
    assert run.status == 0 and "TASK [" not in run.report and "nothing.yml" not in run.text, run.text
