# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The private actions accept the output of other programs as it is."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml
from simulation.player import modules
from simulation.player.templating import Variables

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages import task_advice

ROLES = Path(__file__).parents[3] / "roles"


def run(action: str, **options: object) -> dict:
    variables = Variables({"inventory_hostname": "a"})
    return modules.run(modules.Call(None, f"keyops.lifecycle.{action}", options, variables, {}, False, None))


@pytest.mark.parametrize(
    ("action", "options", "message"),
    [
        ("_check_sudo", {"module_stderr": "sudo: sorry, you must have a tty to run sudo\n"}, "!requiretty"),
        ("_check_sudo", {"msg": "MODULE FAILURE", "module_stderr": "no libpython\n", "rc": 127}, "127): no libpython."),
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
