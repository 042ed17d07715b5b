# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The private actions accept the output of other programs as it is."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from ansible import constants
from simulation.player import modules
from simulation.player.templating import Variables

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages import task_advice

ROLES = Path(__file__).parents[3] / "roles"
PLAYBOOKS = ROLES.parent / "playbooks"


def run(action: str, **options: object) -> dict:
    variables = Variables({"inventory_hostname": "a"})
    return modules.run(modules.Call(None, f"keyops.lifecycle.{action}", options, variables, {}, False, None))


@pytest.mark.parametrize(
    ("action", "options", "message"),
    [
        ("_check_sudo", {"module_stderr": "sudo: sorry, you must have a tty to run sudo\n"}, "!requiretty"),
        (
            "_check_sudo",
            {"msg": "Module result deserialization failed.", "module_stderr": "no libpython\n", "rc": 127},
            "127): no libpython.",
        ),
        ("_fail", {"failures": [{"msg": " it broke\n", "error_class": "HostError"}]}, "it broke"),
    ],
)
def test_an_error_may_end_with_a_line_break(action: str, options: dict, message: str) -> None:
    result = run(action, **options)
    assert result["error_class"] == "HostError" and message in result["msg"]


def test_a_warning_names_its_host() -> None:
    result = run("_warn", id="library-not-installed", details={"cause": "pip has\nfailed.\x1b "})
    assert result["warnings"][-1] == "a: pip has failed.\\u001b"


def test_each_warning_of_a_role_has_the_details_of_its_message() -> None:
    pending = [yaml.safe_load(path.read_text()) for path in ROLES.glob("*/tasks/*.yml")]
    used = set()
    while pending:
        for task in pending.pop() or ():
            pending += [task.get(section) for section in ("block", "rescue", "always")]
            if options := task.get("keyops.lifecycle._warn"):
                assert task_advice.build(options["id"], options["details"]).id == options["id"]
                used.add(options["id"])
    assert used == set(task_advice._BUILDERS)


@pytest.mark.parametrize(
    ("hosts", "keywords", "message", "displayed"),
    [
        (["a"], {}, ['run "this"', "\x1b[2J"], ['run "this"\n\\u001b[2J']),
        (["a", "b"], {}, "one, two", ["a: one, two"]),
        (["a", "b"], {}, ["one", "two"], ["a:\none\ntwo"]),
        (["a", "b"], {"run_once": True}, "one", ["one"]),
        (["a", "b"], {}, [], []),
    ],
)
def test_a_report_is_displayed_as_plain_lines(hosts: list, keywords: dict, message: object, displayed: list) -> None:
    variables = Variables({"inventory_hostname": "a", "ansible_play_hosts_all": hosts})
    call = modules.Call(None, "keyops.lifecycle._report", {"msg": message}, variables, {}, False, None, keywords)
    result = modules.run(call)
    assert (result["displayed"], result["msg"]) == (displayed, message)


def test_a_report_leaves_json_output_intact(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(constants, "DEFAULT_STDOUT_CALLBACK", "ansible.posix.json")
    result = run("_report", msg=["Code: 123456"])
    assert (result["displayed"], result["msg"]) == ([], ["Code: 123456"])


def test_no_text_depends_on_the_display_of_ok_results() -> None:
    pending = [yaml.safe_load(path.read_text()) for path in [*ROLES.glob("*/tasks/*.yml"), *PLAYBOOKS.rglob("*.yml")]]
    while pending:
        for task in pending.pop() or ():
            if isinstance(task, dict):  # a file of variables has no tasks
                pending += [task.get(section) for section in ("tasks", "block", "rescue", "always")]
                assert "ansible.builtin.debug" not in task or task.get("changed_when") is True, task["name"]
