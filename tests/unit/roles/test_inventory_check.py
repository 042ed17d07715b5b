# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every role and playbook refuses mistakes in the inventory before it does anything, or reports them at its end."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

CHECKOUT = Path(__file__).resolve().parents[3]
CHECK = "keyops.lifecycle.inventory_check"
#: The role testing makes the vault that the inventory of a test does not have yet.
#: The first step of apply, provision and rotate checks it (tests/unit/simulation/test_role_calls.py).
EXEMPT = ("testing", "apply", "provision", "rotate")
ROLES = sorted(path for path in CHECKOUT.glob("roles/*/tasks/main.yml") if path.parts[-3] not in EXEMPT)
PLAYBOOKS = sorted((CHECKOUT / "playbooks").glob("*.yml"))


def checks(tasks: list[dict]) -> bool:
    """Whether these tasks begin with the refusal and warn behind their work, before what may fail."""
    if len(tasks) == 1 and "block" in tasks[0]:
        tasks = tasks[0]["block"]
    tasks = [task for task in tasks if "keyops.lifecycle._check_wrapper" not in task]
    if tasks[0].get("ansible.builtin.import_tasks") == "tasks/sample_hosts.yml":
        tasks = yaml.safe_load((CHECKOUT / "playbooks/tasks/sample_hosts.yml").read_text()) + tasks[1:]
    last = [task for task in tasks if "ansible.builtin.fail" not in task and "keyops.lifecycle._fail" not in str(task)][
        -1
    ]
    first = tasks[0].get(CHECK) or tasks[0].get("keyops.lifecycle._sample_hosts") or {}
    is_conditional = first.get("only_if_strict") or first.get("refuses_mistakes")
    # With run_once, a condition would ask the first host only.
    refuses = (is_conditional and "when" not in tasks[0]) if "run_once" in tasks[0] else first.get("strict")
    warns = last.get("keyops.lifecycle._finish_run", {}).get("warns_of_mistakes")
    return refuses and (warns or (CHECK in last and last[CHECK] is None))


@pytest.mark.parametrize("path", ROLES, ids=lambda path: path.parts[-3])
def test_roles_check(path: Path) -> None:
    assert checks(yaml.safe_load(path.read_text()))


# validate reports these mistakes together with all others (test_validate.py).
@pytest.mark.parametrize("path", [path for path in PLAYBOOKS if path.stem != "validate"], ids=lambda path: path.stem)
def test_playbooks_check_or_run_a_role_that_does(path: Path) -> None:
    plays = yaml.safe_load(path.read_text())
    # The last two plays of retire_host distribute the CRLs.
    play = plays[-3] if path.stem == "retire_host" else plays[-1]
    if main_play := play.get("vars", {}).get("__keyops_main_play"):  # the last one only gives a verdict that is missing
        (play,) = [other for other in plays if other["name"] == main_play]
    if imported := play.get("ansible.builtin.import_playbook"):
        play = yaml.safe_load(path.with_name(imported).read_text())[-1]
    if role := play.get("vars", {}).get("__keyops_role"):
        play = {"tasks": yaml.safe_load((path.parent / f"tasks/run_{role}.yml").read_text())}
    if path.stem == "compromise":  # its work spans several plays
        play = {"tasks": yaml.safe_load(path.read_text())[1]["tasks"] + play["tasks"]}
    assert "roles" in play or re.search("(include|import)_role", str(play["tasks"])) or checks(play["tasks"])


def run_playbook(folder, playbook, hosts, **variables):
    """The exit status and the output, on one line."""
    local = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    common = {**local, "keyops_state_dir": f"{folder}/state", **variables}
    (folder / "hosts.json").write_text(json.dumps({"all": {"hosts": hosts, "vars": common}}))
    command = [
        CHECKOUT / "tests/tools/with-env",
        "ansible-playbook",
        "-i",
        "hosts.json",
        f"keyops.lifecycle.{playbook}",
    ]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=300)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def list_keys(folder):
    return [{"key": f"{folder}/login.key", "usage": "signature", "algorithm": "ec-p256"}]


@pytest.mark.parametrize("strict", [False, True])
def test_a_host_whose_keys_are_mistyped_is_not_passed_over_in_silence(tmp_path: Path, strict: bool) -> None:
    hosts = {"a": {"keyops_keys": list_keys(tmp_path)}, "b": {"keyops_key": list_keys(tmp_path)}}
    status, text = run_playbook(tmp_path, "provision", hosts, keyops_strict=strict)
    assert "did you mean keyops_keys?" in text
    assert status == 2 and (tmp_path / "login.key").exists(), text


@pytest.mark.parametrize("playbook", ["provision", "rotate"])
def test_a_first_host_that_is_not_strict_does_not_delay_the_refusal(tmp_path: Path, playbook: str) -> None:
    hosts = {"a": {}, "b": {"keyops_strict": True, "keyops_polcy": "default", "keyops_keys": list_keys(tmp_path)}}
    status, text = run_playbook(tmp_path, playbook, hosts)
    assert status == 2 and "did you mean keyops_policy?" in text, text
    assert re.search(r"fatal: \[b\].*With keyops_strict", text) and "fatal: [a]" not in text, text
    assert not (tmp_path / "login.key").exists()


@pytest.mark.parametrize("playbook", ["provision", "rotate"])
@pytest.mark.parametrize(("name", "value"), [("strict", "ture"), ("on_refusal", "ignore")])
def test_a_wrong_value_is_refused_before_any_change(tmp_path: Path, playbook: str, name: str, value: str) -> None:
    hosts = {"a": {"keyops_keys": list_keys(tmp_path), f"keyops_{name}": value}}
    status, text = run_playbook(tmp_path, playbook, hosts)
    assert status == 2 and re.search(f"FAILED!.*{name}.*{value}", text), text
    assert not (tmp_path / "login.key").exists()


def test_a_playbook_without_work_names_the_mistyped_variable(tmp_path: Path) -> None:
    status, text = run_playbook(tmp_path, "rotate", {"a": {"keyops_key": []}})
    assert status == 2 and "No host has keyops_keys" in text, text
    assert "keyops_key (a): keyops.lifecycle has no such variable; did you mean keyops_keys?" in text


def test_internal_names_and_an_empty_policy_file_are_refused(tmp_path: Path) -> None:
    (tmp_path / "policy.yml").write_text("# nothing yet\n")
    key = {"key": f"{tmp_path}/a.key", "usage": "signature", "algorithm": "ec-p256"}
    policy = "{{ lookup('file', 'policy.yml') | from_yaml }}"
    tasks = [
        {"set_fact": {"__keyops_delivered_keys": []}},  # as the role deliver leaves it
        {"set_fact": {"keyops_log_head": {}}},  # as a workflow passes it on
        {"set_fact": {"keyops_request": {"request_id": "0"}}},  # for the role testing
        {CHECK: {"strict": True}},
        {"keyops.lifecycle.private_key": {"keys": [key], "policy": policy, "state_dir": f"{tmp_path}/state"}},
        {
            "import_role": {"name": "keyops.lifecycle.provision"},
            "vars": {"keyops_keys": [key], "keyops_policy": policy, "keyops_state_dir": f"{tmp_path}/state"},
        },
        {
            "keyops.lifecycle.private_key": {
                "keys": [{**key, "key": f"{tmp_path}/b.key"}],
                "policy": None,
                "state_dir": f"{tmp_path}/state",
            }
        },
    ]
    read_only = {"keyops_rotation": [], "keyops_switched": "ca"}
    play = {"hosts": "localhost", "gather_facts": False, "ignore_errors": True, "vars": read_only}
    (tmp_path / "play.json").write_text(json.dumps([{**play, "tasks": tasks}]))
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "play.json"]
    text = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300).stdout
    assert set(re.findall(r"localhost: (keyops_\w+): ", text)) == {"keyops_switched", "keyops_rotation"}
    assert "InventoryMistake" in text and "PolicyError" in text and not (tmp_path / "a.key").exists()
    assert (tmp_path / "b.key").exists(), "a written null means no policy"


@pytest.mark.parametrize(("value", "is_cut"), [("keyops_reason=disk broke", True), ("keyops_reason='a disk'", False)])
def test_a_value_that_was_cut_at_a_space_fails_the_run(tmp_path: Path, value: str, is_cut: bool) -> None:
    play = {"hosts": "localhost", "gather_facts": False, "tasks": [{CHECK: None}]}
    (tmp_path / "play.json").write_text(json.dumps([play]))
    command = [CHECKOUT / "tests/tools/with-env", "ansible-playbook", "play.json", "-e", value]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=300)
    text = done.stdout + done.stderr
    assert done.returncode == (2 if is_cut else 0)
    assert ("was cut" in text) is is_cut and "broke" not in text


@pytest.mark.full
def test_the_error_says_that_a_slice_lacks_the_cas_host(tmp_path):
    issuer = {"authority": {"host": "ca1", "key": f"{tmp_path}/ca.key", "certificate": f"{tmp_path}/ca.pem"}}
    keys = [{"key": f"{tmp_path}/www.key", "purpose": "tls_server", "names": ["www.example.com"]}]
    status, text = run_playbook(tmp_path, "provision", {"web1": {"keyops_keys": keys}}, keyops_issuer=issuer)
    assert status == 2
    assert "cannot sign: ca1 is not a host of the inventory; check its name, and if this job is a slice" in text, text
