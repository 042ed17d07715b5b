# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The summary is bounded, and never hides what needs attention behind what went well."""

from __future__ import annotations

import pytest
from plays.summaries import summarize

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.archive_results import Archived


def test_a_lost_key_comes_first_and_the_rest_is_counted() -> None:
    rows = [{"key": f"/{number}", "changed": True} for number in range(30)] + [{"key": "/gone", "state": "lost"}]
    lines = summarize({"idle": {}, "h": {"__keyops_archived": {"results": rows}}}, ["archive"], True)
    assert lines[:2] == ["h /gone: LOST", "h /0: would be archived"]
    assert lines[10:] == ["and 21 more"]


@pytest.mark.parametrize(
    ("step", "name"),
    [("provision", "keyops_provisioned"), ("rotate", "__keyops_served"), ("recover", "__keyops_served")],
)
def test_every_service_that_was_not_notified_is_named(step: str, name: str) -> None:
    variables = {name: {"services": {"not_notified": {"/a": {"web": "it is stopped"}}}}}
    hostvars = {f"h{number}": variables for number in range(12)}
    lines = summarize(hostvars, [step], check_mode=True)
    assert lines[0] == "h0 /a: web NOT notified (it is stopped)"
    assert lines[10:] == ["and 2 more", "h10, h11: web NOT notified (it is stopped)"]


def test_unchecked_services_are_named_and_those_of_many_hosts_are_counted() -> None:
    states = {"web": "reloaded", "proxy": "reloaded", "app": "restarted"}
    actions = [{"name": name, "state": state} for name, state in states.items()]
    variables = {"keyops_provisioned": {"services": {"_unchecked": {"/a": actions}}}}
    hostvars = {f"h{number}": variables for number in range(30)}
    lines = summarize(hostvars, ["provision"])
    assert lines[0] == "h0 /a: web and proxy reloaded, not checked, app restarted, not checked"
    assert lines[-1] == "h10, h11, h12, h13, h14 and 15 more: app restarted, not checked"


def test_a_rotated_key_is_shown_with_the_service_that_lacks_it() -> None:
    rotation = {
        "removed": [],
        "results": [],
        "outcomes": {"/a": {"outcome": "rotated", "key_id": "new", "error": None}},
        "not_notified": {"/a": {"web": "it is stopped"}},
    }
    lines = summarize({"h": {"keyops_rotation": rotation}}, ["rotate"])
    assert lines == ["h /a new: rotated, web NOT notified (it is stopped)"]


def test_a_failed_rotation_tells_whether_the_new_key_is_installed() -> None:
    error = {"class": "ServiceError", "message": "nginx has stopped"}
    rotation = {
        "removed": [],
        "results": [{"key": key, "key_id": "old", "state": "due"} for key in ("/kept", "/restored")],
        "outcomes": {
            "/kept": {"outcome": "failed", "key_id": "new", "error": error},
            "/restored": {"outcome": "failed", "key_id": None, "error": error},
        },
    }
    assert summarize({"h": {"keyops_rotation": rotation}}, ["rotate"]) == [
        "h /kept new: switched, but NOT confirmed in service",
        *("  nginx has stopped", "  Error class: ServiceError"),
        "h /restored old: NOT rotated (ServiceError)",
    ]


def explain(step: str, **variables: object) -> list[str]:
    return summarize({"h": variables}, [step])


def test_a_failure_is_explained_once() -> None:
    message = "key 12ab... is gone (a; b); restore it. Run: ansible-playbook -i hosts.yml keyops.lifecycle.request"
    failure = {"failed": True, "error_class": "OptionError", "msg": message}
    result = {**failure, "generated": {**failure, "msg": message[:20]}}
    result["requested"] = {"failed": True, "error_class": "OptionError"}
    assert explain("provision", keyops_provisioned=result) == [
        "h: FAILED",
        "  key 12ab... is gone (a; b);",
        "  restore it.",
        "  Run:",
        "    ansible-playbook -i hosts.yml keyops.lifecycle.request",
        "  Error class: OptionError",
    ]


def test_each_key_of_a_rotation_has_its_own_cause() -> None:
    outcomes = {}
    for key, message in (("/a", "start nginx"), ("/b", "start nginx"), ("/c", "start postfix")):
        outcomes[key] = {"outcome": "failed", "key_id": None, "error": {"class": "ServiceError", "message": message}}
    rotation = {"removed": [], "results": [{"key": key, "state": "due"} for key in outcomes], "outcomes": outcomes}
    assert explain("rotate", keyops_rotation=rotation, __keyops_host_failure="start nginx. start postfix") == [
        *("h /a: NOT rotated", "  start nginx", "  Error class: ServiceError"),
        "h /b: NOT rotated (ServiceError)",
        *("h /c: NOT rotated", "  start postfix", "  Error class: ServiceError"),
    ]


@pytest.mark.parametrize(
    ("step", "variables"),
    [
        ("archive", {"__keyops_archived": {"failed": False, "error_class": "KeyLost", "msg": "why"}}),
        ("archive", {"__keyops_archived": {"unreachable": True, "msg": "why"}}),
        ("recover", {"__keyops_requested": {"failed": True, "msg": "why"}}),
        ("provision", {"__keyops_host_failure": "why"}),
        ("provision", {"keyops_provisioned": {"failures": [{"error_class": "E", "msg": "why"}]}}),
        (
            "rotate",
            {"keyops_rotation": {"removed": [], "results": [], "outcomes": {}, "error_class": "E", "msg": "why"}},
        ),
    ],
)
def test_failures_outside_the_results_of_keys_are_explained(step: str, variables: dict) -> None:
    assert explain(step, **variables)[1] == "  why"


def test_a_hosts_message_is_escaped_indented_and_bounded() -> None:
    message = "\x1b[2J\nother /a: created\u202e. " + "Filler. " * 9000 + "x" * 9000 + ". The remedy"
    lines = explain("archive", __keyops_archived={"failed": True, "error_class": "A\x1b", "msg": message})
    assert lines[0] == "h: FAILED" and lines[-2] == "  The remedy" and len(lines) < 30
    assert all(line.startswith("  ") and line.isprintable() and len(line) < 2100 for line in lines[1:])


def test_the_failure_of_a_host_is_not_hidden_by_another_error_of_one_of_its_keys() -> None:
    row = {"key": "/a", "refusal": {"class": "E", "message": "/a: it signs"}}
    lines = explain("archive", __keyops_archived={"results": [row]}, __keyops_host_failure="why")
    assert lines == ["h /a: NOT archived", "  it signs", "  Error class: E", "h: FAILED", "  why"]


def test_a_failed_key_without_a_row_is_named() -> None:
    errors = {"/gone": {"class": "KeyLost", "message": "gone"}, "pkcs11:object=www": {"class": "Pin", "message": "why"}}
    provisioned = {
        "failed": True,
        "outcomes": {key: {"outcome": "failed", "key_id": None, "error": error} for key, error in errors.items()},
        "generated": {"results": [{"key": "/gone", "state": "lost"}]},
    }
    lines = summarize({"h": {"keyops_provisioned": provisioned}}, ["provision"])
    assert [line for line in lines if line.startswith("h ")] == ["h /gone: LOST", "h pkcs11:object=www: FAILED"]


@pytest.mark.parametrize(
    ("earlier_changes", "text"),
    [({}, "certified"), ({"/a": True}, "certified"), ({"/a": False}, "archived, certified")],
)
def test_a_new_certificate_in_the_record_does_not_count_as_archiving(earlier_changes: dict, text: str) -> None:
    earlier = Archived(has_only_new_certificates=earlier_changes)
    changes = earlier.merge(Archived(has_only_new_certificates={"/a": True})).has_only_new_certificates
    provisioned = {
        "archived": {"results": [{"key": "/a", "changed": True}]},
        "certified": {"results": [{"key": "/a", "changed": True, "problem": "missing"}]},
        "_only_new_certificates": [key for key in changes if changes[key]],
    }
    assert summarize({"h": {"keyops_provisioned": provisioned}}, ["provision"]) == [f"h /a: {text}"]


def test_keys_that_a_rotation_has_recorded_again_are_named() -> None:
    recorded = {"/a": "archived", "/b": "registered"}
    rows = [{"key": key, "key_id": "id", "state": "current"} for key in recorded]
    rotation = {"removed": [], "results": rows, "outcomes": {}, "recorded": recorded}
    lines = summarize({"h": {"keyops_rotation": rotation}}, ["rotate"])
    assert lines == ["h /a id: archived again", "h /b id: added to the signing register"]
