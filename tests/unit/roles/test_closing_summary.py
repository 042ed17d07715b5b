# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closing summary has the totals, the cause of each failure and the next step. A host fails once."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from plays.counted_fleet import CountedFleet
from simulation.player.runs import Run

CHECKOUT = Path(__file__).parents[3]


def run_playbook(folder: Path, playbook: str, hosts: dict) -> tuple[str, list[str]]:
    """Run a playbook that must fail, in check mode. Return the output from the summary on, and the failed hosts."""
    common = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (folder / "hosts.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": common}}))
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "hosts.json", "--check", playbook]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
    assert done.returncode == 2, done.stdout + done.stderr
    summary = done.stdout.partition("TASK [Summarize by key]")[2]
    return " ".join(summary.split()), re.findall(r"^(\w+) +: ok=.* failed=1", summary, re.MULTILINE)


def summarize(fleet: CountedFleet, run: Run) -> list[str]:
    """Run a playbook in process, and return the lines of its summary."""
    output = fleet.measure(run).outcome.output
    return json.loads(re.findall(r"keyops.lifecycle._finish_run (.*)", output)[-1])["msg"]


def test_the_summary_starts_with_totals_and_ends_with_the_next_step(tmp_path: Path) -> None:
    fleet = CountedFleet(tmp_path / "fleet", 2)
    assert summarize(fleet, Run("provision", limit="ca"))[0].startswith("1 host(s), 0 failed. 1 key(s) changed")
    keys = [fleet.add_key(host, "mail", "key_agreement")["key"] for host in fleet.names]

    predicted = summarize(fleet, Run("provision", check_mode=True))
    assert predicted[0] == "3 host(s), 0 failed. 2 key(s) would be changed, 0 unfinished."
    assert predicted[-1].endswith("without --check.")
    assert len(summarize(fleet, Run("provision"))) == 3
    assert summarize(fleet, Run("rotate")) == ["3 host(s), 0 failed. No key was changed."]

    Path(keys[0]).unlink()
    for variables in ({}, {"keyops_serial": 1}):
        lines = summarize(fleet, Run("provision", variables))
        assert lines[0] == "3 host(s), 1 failed. 0 key(s) changed, 1 unfinished."
        assert lines[-1] == "Next: recover or replace the lost keys, as described above."


def test_an_error_of_all_hosts_is_explained_once(tmp_path: Path) -> None:
    fleet = CountedFleet(tmp_path / "fleet", 2)
    lines = summarize(fleet, Run("provision", {"keyops_strict": True, "keyops_polcy": "default"}))
    assert lines[0].startswith("3 host(s), 3 failed.")
    assert " ".join(lines).count("keyops_polcy") == lines.count("  Error class: InventoryMistake") == 1
    assert sum("The same error as on" in line for line in lines) == 2


@pytest.mark.full
def test_prepare_counts_a_failed_argument_check(tmp_path: Path) -> None:
    summary, failed = run_playbook(tmp_path, "keyops.lifecycle.prepare", {"a": {"keyops_post_quantum": "maybe"}})
    assert re.search(r"0 of 1 host.*a: FAILED \(see above\)", summary) and failed == ["a"], summary


@pytest.mark.full
def test_every_failed_host_is_counted_and_no_log_hides_its_cause(tmp_path: Path) -> None:
    def fail(host: str, message: str) -> dict:
        return {"keyops.lifecycle._fail": {"failures": [{"msg": message}]}, "when": f"inventory_hostname == '{host}'"}

    block = {
        "block": [
            fail("a", "the cause"),
            {**fail("b", "a secret"), "no_log": True},
            {"block": [fail("c", "a secret")], "no_log": True},
            {**fail("d", "excused"), "failed_when": False},
            {**fail("d", "excused"), "ignore_errors": True},
            {"ansible.builtin.fail": {}, "when": "inventory_hostname == 'd'"},
            {"block": [fail("e", "excused")], "rescue": [{"ansible.builtin.debug": {}}]},
        ],
        "always": [{"name": "Summarize by key", "keyops.lifecycle._finish_run": {"steps": "rotate"}, "run_once": True}],
    }
    (tmp_path / "play.json").write_text(json.dumps([{"hosts": "all", "gather_facts": False, "tasks": [block]}]))
    summary, failed = run_playbook(tmp_path, "play.json", {name: {} for name in "abcde"})
    expected = "5 host.s., 4 failed.*a: FAILED.*the cause b: FAILED .see above. c: FAILED .see above. d: FAILED .see"
    assert re.search(expected, summary), summary
    assert not re.search("secret|excused|e: FAILED", summary) and failed == list("abcd")


@pytest.mark.full
@pytest.mark.parametrize(
    "playbook",
    [
        "apply",
        "archive",
        "deliver",
        "prepare",
        "provision",
        "recover",
        "recover_data",
        "request",
        "restore_host",
        "rotate",
    ],
)
def test_an_error_gives_one_failure_with_its_class_and_then_the_summary(tmp_path: Path, playbook: str) -> None:
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_host": "a",
        "keyops_reason": "a test",
        "keyops_vault": {"path": str(tmp_path / "vault.db"), "create": True, "mistyped": True},
        "keyops_state_dir": str(tmp_path / "state"),
        "keyops_keys": [{"key": str(tmp_path / "mail.key"), "usage": "key_agreement"}],
        "keyops_recovery_groups": [],
        "keyops_exports": [{"path": str(tmp_path / "mail.p12")}],
        "keyops_data_owner": "a",
        "keyops_data_folder": str(tmp_path / "data"),
        "keyops_data_sources": [],
    }
    if playbook not in ("recover", "request"):  # these check the inventory before their block
        variables.update(keyops_strict=True, keyops_mistyped=True)
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "-i", "a,", f"keyops.lifecycle.{playbook}"]
    command += ["--check", "-e", json.dumps(variables)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300)

    (failure,) = map(json.loads, re.findall(r"^fatal: .*? => (.*)", done.stdout, re.MULTILINE))
    assert f"Error class: {failure['error_class']}" in done.stdout.partition("TASK [Summarize by key]")[2]
    assert "rescued=0" in done.stdout and "rescued=1" not in done.stdout


def test_the_summary_has_the_cause_if_a_hosts_python_does_not_start(tmp_path: Path) -> None:
    cause = "python3: error while loading shared libraries: libz.so.1"
    python = tmp_path / "python3"
    python.write_text(f"#!/bin/sh\necho '{cause}' >&2\nexit 127\n")
    python.chmod(0o755)
    keys = [{"key": str(tmp_path / "www.key"), "usage": "signature"}]
    hosts = {"web1": {"ansible_python_interpreter": str(python), "keyops_keys": keys}}

    summary, failed = run_playbook(tmp_path, "keyops.lifecycle.provision", hosts)

    assert failed == ["web1"]
    assert f"(exit status 127): {cause}. Check that ansible_python_interpreter" in summary
