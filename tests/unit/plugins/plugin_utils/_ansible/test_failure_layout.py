# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each failure and each remedy begins a line, however often a message is read again."""

from simulation.player import modules
from simulation.player.templating import Variables

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import remedies
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import failures
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import failure_lines, job_result
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import failed_replacements

ROWS = {
    "/a.key": FileError("it is full", remedies.offer("free some space", "free_space")).build_row(),
    "/b.key": FileError("it has changed", remedies.offer("run again", "repeat")).build_row(),
}
LINES = ["/a.key: it is full.", "Remedy: free some space.", "Also: /b.key: it has changed.", "Remedy: run again"]


def fail_with(*results):
    options = {"failures": list(results)}
    variables = Variables({"inventory_hostname": "a"})
    return modules.run(modules.Call(None, "keyops.lifecycle._fail", options, variables, {}, False, None))


def test_a_deferred_and_repeated_failure_keeps_its_lines():
    failure = Failure.of_keys(ROWS)
    first = fail_with(failures.defer([failure]))

    again = fail_with(first, failure.dump())

    assert first["msg"].splitlines() == again["msg"].splitlines() == LINES
    assert Failure.read(again) == failure and len(again["remedies"]) == 2


def test_joined_failures_have_the_lines_of_several_keys():
    joined = Failure.join([Failure.of_row(row).add_context(key) for key, row in ROWS.items()])

    assert remedies.break_lines(joined.message).splitlines() == LINES


def test_the_reports_show_the_same_lines():
    result = fail_with(Failure.of_keys(ROWS).dump())
    failure = Failure.read(result)

    assert failure_lines.format_errors([failure], "")[:-1] == [f"  {line}" for line in LINES]
    assert job_result._export_failure("a", failure)["remedy"].splitlines() == LINES
    assert failed_replacements.read({"__keyops_failure": result["msg"]}) == failure.message


def test_a_line_break_in_a_hosts_row_begins_no_line_of_a_report():
    failure = Failure.of_keys({"/a.key": {"class": "FileError", "message": "it is full\nweb2: rotated"}})

    assert failure_lines.format_errors([failure], "/a.key")[:-1] == ["  it is full web2: rotated"]
    assert "\n" not in job_result._export_failure("a", failure)["remedy"]
    assert "\n" not in fail_with(failure.dump())["msg"]
