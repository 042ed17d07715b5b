# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every kind of result is counted once, and no message or option comes out."""

from __future__ import annotations

import json
import stat
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.job_statistics import (
    ARCHIVE,
    AUDIT,
    GENERATE,
    LOG,
    PEOPLE,
    PROVISION,
    ROTATE,
    Statistics,
)

SECRET = "s3cret-in-every-corner"
DIGEST = "9f" * 32


def row(state: str, changed: bool = False) -> dict:
    return {"state": state, "changed": changed, "key": SECRET, "refusal": {"message": SECRET}}


def counted(result: dict, options: dict | None = None, check_mode: bool = False) -> dict | None:
    statistics = Statistics()
    assert statistics.take(ARCHIVE, {"msg": SECRET, **result}, options or {}, check_mode)
    return {name: count for name, count in (statistics.keys or {}).items() if count}


TWO_KEYS = {"keys": [{"passphrase": SECRET}, {"passphrase": SECRET}]}


@pytest.mark.parametrize(
    ("result", "options", "check_mode", "expected"),
    [
        ({"results": [row("archived", True), row("archived")]}, {}, False, {"archived": 1, "present": 1}),
        ({"results": [row("archived", True), row("archived")]}, {}, True, {"pending": 1, "present": 1}),
        ({"results": [row("refused"), row("not archived")], "failed": True}, {}, False, {"refused": 1, "pending": 1}),
        ({"results": [row("unknown", True)]}, {}, True, {"pending": 1}),
        ({"failed": True}, TWO_KEYS, False, {"pending": 2}),
        ({"unreachable": True}, TWO_KEYS, False, {"pending": 2}),
        ({"failed": True}, {"keys": SECRET}, False, {}),
        ({"censored": "no_log"}, TWO_KEYS, False, {}),
        ({"results": SECRET}, TWO_KEYS, False, {}),
    ],
)
def test_keys(result: dict, options: dict, check_mode: bool, expected: dict) -> None:
    assert counted(result, options, check_mode) == expected


def test_a_loop_counts_its_items() -> None:
    good = {"ansible_loop_var": "item", "results": [row("archived", True)]}
    bad = {"ansible_loop_var": "item", "failed": True, "invocation": {"module_args": TWO_KEYS}}
    assert counted({"results": [good, bad]}) == {"archived": 1, "pending": 2}


@pytest.mark.parametrize(
    ("action", "expected"),
    [(PROVISION, {"archived": 1, "present": 1, "refused": 0, "pending": 0}), (ROTATE, None)],
)
def test_of_an_upkeep_the_archive_and_the_disks_count(action: str, expected: dict | None) -> None:
    statistics = Statistics()
    archived = {"generated": {"results": [row("present", True)]}, "archived": {"results": [row("archived", True)]}}
    later = {**archived, "disks": [{"key": "/dev/sda2"}], "is_resumed": True}
    for result in (archived, later, later, {"archived": {"skipped": True}}, {"failed": True}):
        assert statistics.take_keys("web", action, result, False)
    assert statistics.keys == expected


@pytest.mark.parametrize("valid", [True, False])
def test_a_head_is_taken_from_a_log_that_verified(valid: bool) -> None:
    statistics = Statistics()
    result = {"valid": valid, "problems": [] if valid else [{"text": SECRET}], "head": {"number": 3, "digest": DIGEST}}
    assert statistics.take(LOG, result, {}, False)
    expected = {"number": 3, "digest": DIGEST} if valid else None
    assert statistics.log == {"valid": valid, "problems": int(not valid), "head": expected}


@pytest.mark.parametrize("head", [{"number": SECRET, "digest": DIGEST}, {"number": 1, "digest": SECRET}, {}])
def test_a_head_of_another_form_is_none(head: dict) -> None:
    statistics = Statistics()
    statistics.take(LOG, {"valid": True, "problems": [], "head": head}, {}, False)
    assert statistics.log == {"valid": True, "problems": 0, "head": None}


def test_other_tasks_and_a_log_that_was_not_read_count_nothing() -> None:
    statistics = Statistics()
    assert not statistics.take("ansible.builtin.debug", {"results": [row("archived", True)]}, {}, False)
    assert statistics.take(LOG, {"failed": True, "msg": SECRET}, {}, False)
    assert statistics.keys is None
    assert statistics.log is None


def test_the_file_is_whole_private_and_has_no_secret(tmp_path: Path) -> None:
    statistics = Statistics()
    statistics.take(ARCHIVE, {"results": [row("archived", True)], "msg": SECRET}, TWO_KEYS, False)
    statistics.take(LOG, {"valid": True, "problems": [], "head": {"number": 1, "digest": DIGEST}}, {}, False)
    path = tmp_path / "numbers.json"
    statistics.write(path)
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert SECRET not in path.read_text()
    assert json.loads(path.read_text())["keys"]["archived"] == 1
    assert [file.name for file in tmp_path.iterdir()] == [path.name]


def test_the_pin_in_a_refused_reference_is_masked(tmp_path: Path) -> None:
    statistics = Statistics()
    key = f'pkcs11:object=www?pin-value=1"{SECRET}&module-name=hsm'
    statistics.take_keys("web", ROTATE, {"outcomes": {key: {"outcome": "failed"}}, "expires": {}}, False)
    path = tmp_path / "numbers.json"
    statistics.write(path)
    assert SECRET not in path.read_text()
    assert json.loads(path.read_text())["failed_keys"] == {"web": ["pkcs11:object=www?pin-value=...&module-name=hsm"]}


def test_the_last_result_of_a_rotation_counts() -> None:
    statistics = Statistics()
    failed = {"outcome": "failed", "error": {"message": SECRET}}
    first = {"outcomes": {"/a": failed, "/b": failed}, "expires": {"/a": "1970-01-01T00:00:09Z", "/c": None}}
    second = {"outcomes": {"/a": {"outcome": "rotated"}, "/b": failed}, "expires": {"/a": "1970-01-02T00:00:00Z"}}
    for result in (first, {**second, "is_resumed": True}, {"failed": True, "msg": SECRET}):
        assert statistics.take_keys("web", ROTATE, result, False)
    outcomes = {key: (row["outcome"], row["expires"]) for key, row in statistics.rotation["web"].items()}
    assert outcomes == {"/a": ("rotated", 86400), "/b": ("failed", None), "/c": ("unchanged", None)}
    assert statistics.failed_keys == {"web": ["/b"]} and SECRET not in repr(statistics)


def test_a_predicted_rotation_with_a_masked_time() -> None:
    statistics = Statistics()
    result = {"outcomes": {"/a": {"outcome": "renewed"}}, "expires": {"/a": "$REDACTED$030-01-01T00:00:00Z"}}
    statistics.take_keys("web", ROTATE, result, True)
    assert statistics.rotation == {"web": {"/a": {"outcome": "due", "expires": None, "is_masked": True}}}


def test_the_keys_of_a_failed_task_are_named() -> None:
    statistics = Statistics()
    rows = [{"key": "/refused", "refusal": {"message": SECRET}}, {"key": "/good", "refusal": None}]
    failure = {"failed": True, "results": rows, "lost_keys": {"/lost": DIGEST}}
    statistics.take_keys("skips", ARCHIVE, {"results": rows}, False)
    statistics.take_keys("mail", ARCHIVE, {"results": [{"ansible_loop_var": "item", **failure}]}, False)
    statistics.take_keys("web", PROVISION, {"failed": True, "outcomes": {"/a": {"outcome": "failed"}}}, False)
    assert statistics.failed_keys == {"mail": ["/lost", "/refused"], "web": ["/a"]}


@pytest.mark.parametrize("action", [ARCHIVE, GENERATE])
def test_a_lost_key_has_failed_although_its_task_has_not(action: str) -> None:
    statistics = Statistics()
    result = {"failed": False, "error_class": "KeyLost", "lost_keys": {"/lost": DIGEST}}
    assert statistics.take_keys("mail", action, result, False)
    assert statistics.failed_keys == {"mail": ["/lost"]}


@pytest.mark.parametrize(("reached", "expected"), [(True, {"mail": ["/lost"]}), (False, {})])
def test_a_failing_audit_names_the_lost_keys_that_are_not_accepted(reached: bool, expected: dict) -> None:
    lost = {"id": "KL031", "host": "mail", "place": "/lost", "detail": SECRET, "accepted": None}
    accepted = {**lost, "place": "/accepted", "accepted": {"reason": SECRET}}
    other = {**lost, "id": "KL003", "place": "/readable"}
    statistics = Statistics()
    statistics.take_keys("web", AUDIT, {"reached": reached, "audit": {"findings": [lost, accepted, other]}}, False)
    assert statistics.failed_keys == expected


def test_a_rescued_host_has_not_failed() -> None:
    statistics = Statistics()
    statistics.take_failure("rescued")
    assert statistics.failed_hosts == ["rescued"]
    statistics.finish({"rescued": 0, "web": 2}, {"down": 1})
    assert (statistics.failed_hosts, statistics.hosts) == (["down", "web"], {"failed": 1, "unreachable": 1})


def test_the_last_totals_of_a_station_count() -> None:
    statistics = Statistics()
    assert statistics.take_people("station", PEOPLE, {"totals": {"listed": 3, "changed": 1, "failed": 0}})
    assert statistics.take_people("station", PEOPLE, {"totals": {"listed": SECRET, "changed": 2, "failed": 1}})
    assert not statistics.take_people("station", PEOPLE, {"failed": True, "msg": SECRET})
    assert statistics.people == {"station": {"changed": 2, "failed": 1}}


def test_a_rotation_hides_no_failure_of_a_provisioning() -> None:
    statistics = Statistics()
    statistics.take_keys("web", PROVISION, {"outcomes": {"/a": {"outcome": "failed"}}}, False)
    statistics.take_keys("web", ROTATE, {"outcomes": {}, "expires": {"/a": None}}, False)
    assert statistics.failed_keys == {"web": ["/a"]}
    assert statistics.rotation["web"]["/a"]["outcome"] == "failed"


def test_a_rotation_that_does_not_end_has_failed() -> None:
    rows = [{"key": "/due", "state": "due"}, {"key": "/idle", "state": "current"}]
    result = {"results": rows, "outcomes": {}, "expires": {"/due": None, "/idle": None}}
    statistics = Statistics()
    statistics.take_keys("web", ROTATE, {**result, "_unfinished": ["/due"]}, False)
    assert statistics.failed_keys == {"web": ["/due"]}

    last = {**result, "outcomes": {"/due": {"outcome": "rotated"}}, "is_resumed": True}
    statistics.take_keys("web", ROTATE, last, False)
    assert statistics.failed_keys == {}


def test_a_key_fails_if_its_service_does_after_the_rotation():
    statistics = Statistics()
    statistics.take_keys("web", ROTATE, {"outcomes": {}, "expires": {"/www": None}}, False)
    statistics.take_keys(
        "web", "keyops.lifecycle._serve", {"fails_later": True, "services": {"errors": {"/www": {}}}}, False
    )
    assert statistics.failed_keys == {"web": ["/www"]}
    assert statistics.rotation["web"]["/www"]["outcome"] == "failed"


def test_slow_services_outlast_later_results():
    statistics = Statistics()
    statistics.take_keys("web", ROTATE, {"services": {"_slow": ["nginx"]}}, False)
    statistics.take_keys("web", ROTATE, {"services": {}}, False)
    assert statistics.slow_services == {"web": ["nginx"]}
