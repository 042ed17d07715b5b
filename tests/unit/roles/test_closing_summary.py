# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The closing summary gives the cause of a failure that no registered result has, and the host stays failed."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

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


def test_every_summary_after_a_failure_has_its_cause() -> None:
    blocks = yaml.safe_load((CHECKOUT / "playbooks/tasks/without_batches.yml").read_text())
    for path in CHECKOUT.glob("playbooks/*.yml"):
        text = path.read_text()
        if "summary.yml" in text:
            blocks += yaml.safe_load(text)[-1]["tasks"]
    summarized = [block for block in blocks if "summary.yml" in str(block.get("always"))]
    assert summarized and all("keep_failure.yml" in str(block.get("rescue")) for block in summarized)


@pytest.mark.full
def test_prepare_names_a_failed_argument_check(tmp_path: Path) -> None:
    summary, failed = run_playbook(tmp_path, "keyops.lifecycle.prepare", {"a": {"keyops_post_quantum": "maybe"}})
    assert re.search("0 of 1 host.*a: FAILED.*keyops_post_quantum", summary) and failed == ["a"], summary


@pytest.mark.full
def test_a_plain_failure_is_shown_unless_no_log_hides_it(tmp_path: Path) -> None:
    def fail(host: str, message: str) -> dict:
        return {"ansible.builtin.fail": {"msg": message}, "when": f"inventory_hostname == '{host}'"}

    block = {
        "block": [
            fail("a", "the cause"),
            {**fail("b", "a secret"), "no_log": True},
            {"block": [fail("c", "a secret")], "no_log": True},
        ],
        "rescue": [{"ansible.builtin.import_tasks": f"{CHECKOUT}/playbooks/tasks/keep_failure.yml"}],
        "always": [{"ansible.builtin.import_tasks": f"{CHECKOUT}/playbooks/tasks/summary.yml"}],
    }
    play = {"hosts": "all", "gather_facts": False, "vars": {"__keyops_summarized": []}, "tasks": [block]}
    (tmp_path / "play.json").write_text(json.dumps([play]))
    summary, failed = run_playbook(tmp_path, "play.json", {name: {} for name in "abcd"})
    assert re.search("a: FAILED.*the cause.*b: FAILED.*error above.*c: FAILED.*error above", summary), summary
    assert "secret" not in summary and "d: FAILED" not in summary and failed == ["a", "b", "c"]


@pytest.mark.full
@pytest.mark.parametrize(
    "playbook",
    ["archive", "deliver", "prepare", "provision", "recover", "recover_data", "request", "restore_host", "rotate"],
)
def test_the_failure_before_the_summary_has_the_class_of_its_cause(tmp_path: Path, playbook: str) -> None:
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_host": "a",
        "keyops_reason": "a test",
        "keyops_vault": {"path": str(tmp_path / "vault.db"), "mistyped": True},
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

    cause, last = map(json.loads, re.findall(r"^fatal: .*? => (.*)", done.stdout, re.MULTILINE))
    assert "error_class" in cause, cause
    assert (last["error_class"], last["msg"]) == (cause["error_class"], cause["msg"])
