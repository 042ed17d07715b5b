# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""In the summary and keyops_result, a frequent problem hides no rare one."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import job_result, summary
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report.play_hosts import Host
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import fleet_audit

NO_ROUTE = "Failed to connect to the host via ssh: ssh: connect to host 192.0.2.{} port 22: No route to host\r\n"
RENEWED = {
    "keyops_rotation": {
        "removed": [],
        "results": [],
        "outcomes": {"/a": {"outcome": "renewed", "key_id": None, "error": None}},
    }
}


def failed(name: str, message: str, error_class: str) -> Host:
    return Host(name, {}, True, Failure(message, error_class))


def unreachable(name: str, reason: str, in_batches: bool = False) -> Host:
    if in_batches:
        return failed(name, f"the host is unreachable: {reason}", "HostError")
    return Host(name, {"keyops_rotation": {"unreachable": True, "msg": reason}}, True)


def summarize(hosts: list[Host]) -> list[str]:
    """Return the lines between the totals and the next step."""
    return summary.format_summary(hosts, ["rotate"], False)[1:-1]


def list_exported_hosts(hosts: list[Host]) -> list[str]:
    return [row["host"] for row in job_result.read_hosts("rotate", hosts).export(None)["failed_keys"]]


@pytest.mark.parametrize("in_batches", [False, True])
def test_unreachable_hosts_take_the_last_line(in_batches: bool) -> None:
    hosts = [unreachable(f"off{number}", NO_ROUTE.format(number), in_batches) for number in range(10)]
    hosts.append(unreachable("stuck", "no answer for 600 s", in_batches))
    hosts += [Host(f"web{number}", RENEWED if number < 3 else {}, False) for number in range(49)]
    assert summarize(hosts) == [
        *(f"web{number} /a: renewed" for number in range(3)),
        "11 host(s) UNREACHABLE: stuck (no answer for 600 s); "
        "off0, off1, off2, off3, off4 and 5 more (No route to host)",
    ]


def test_the_line_of_unreachable_hosts_is_bounded_and_escaped() -> None:
    (line,) = summarize([unreachable(f"h{number}", "\x1b\n" + "x" * (300 + number)) for number in range(200)])
    assert line.isprintable() and len(line) < 1200 and line.endswith("and 191 more (see above)")


def test_a_host_that_loses_its_link_keeps_its_other_lines() -> None:
    host = Host("web", RENEWED, True, Failure("the host is unreachable: gone", "HostError"))
    assert summarize([host]) == ["web /a: renewed", "1 host(s) UNREACHABLE: web (gone)"]


def test_a_host_whose_ca_is_unreachable_is_not() -> None:
    assert summarize([failed("web", "the CA cannot sign: the host is unreachable: x", "HostError")])[0] == "web: FAILED"


def test_one_cause_takes_one_entry() -> None:
    hosts = [failed(f"h{number}", f"/h{number}.key ({number:016x}) is full", "FileError") for number in range(40)]
    hosts += [failed("rare", "it is damaged", "FileError"), Host("web", RENEWED, False)]
    assert summarize(hosts)[3:] == [
        "  Likewise: h1, h2, h3, h4, h5 and 34 more",
        *("rare: FAILED", "  it is damaged", "  Error class: FileError"),
        "web /a: renewed",
    ]
    assert list_exported_hosts(hosts)[23:] == ["h23", "rare"]


def test_distinct_messages_of_one_class_hide_no_other_class() -> None:
    hosts = [failed(f"h{number}", f"unit {number} is down", "ServiceError") for number in range(40)]
    hosts.append(failed("rare", "it is gone", "KeyLost"))
    lines = summarize(hosts)
    assert "rare: FAILED" in lines and lines[-1] == "and 31 more"
    assert "rare" in list_exported_hosts(hosts)


@pytest.mark.parametrize("in_batches", [False, True])
def test_further_unreachable_hosts_get_only_the_rows_that_are_left(in_batches: bool) -> None:
    hosts = [unreachable(f"off{number}", NO_ROUTE.format(number), in_batches) for number in range(40)]
    hosts.append(unreachable("stuck", "no answer", in_batches))
    hosts += [failed(f"h{number}", "it is gone", "KeyLost") for number in range(22)]
    assert list_exported_hosts(hosts)[21:] == ["h21", "off0", "off1", "stuck"]


def test_hosts_that_were_not_audited_hide_no_other_finding() -> None:
    common = {"severity": "high", "accepted": None, "detail": "d", "remedy": "r", "place": "", "key_id": ""}
    rows = [{**common, "id": "KL026" if number < 150 else "KL031", "host": f"h{number}"} for number in range(151)]
    totals = {"hosts": 151, "hosts_audited": 1, "keys": 1, "accepted": 0, "findings": {"high": 151, "critical": 0}}
    audit = {"summary": totals, "findings": fleet_audit._list_most_severe({"findings": rows})}
    result = job_result.read_audit({"audit": audit, "reached": True}, True, "high").export(None)
    assert [row["error_class"] for row in result["failed_keys"]] == ["KL031"] + ["KL026"] * 24


@pytest.mark.parametrize(
    ("step", "name"),
    [("prepare", "__keyops_sudo"), ("archive", "__keyops_archived"), ("deliver", "__keyops_exported")],
)
def test_other_playbooks_have_the_same_line(step: str, name: str) -> None:
    message = 'Data could not be sent to remote host "a". Make sure this host can be reached over ssh: refused'
    host = Host("a", {name: {"unreachable": True, "msg": message}}, True)
    assert summary.format_summary([host], [step], False)[1:-1] == ["1 host(s) UNREACHABLE: a (refused)"]


def test_an_unreachable_station_comes_last() -> None:
    hosts = [Host("off", {"__keyops_people": {"unreachable": True, "msg": "gone"}}, True), failed("on", "x", "E")]
    assert [row["host"] for row in job_result.read_hosts("people", hosts).export(None)["failed_keys"]] == ["on", "off"]
