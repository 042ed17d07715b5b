# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The summary is bounded, and never hides what needs attention behind what went well."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.filter.run_summary import run_summary


def test_a_lost_key_comes_first_and_the_rest_is_counted() -> None:
    rows = [{"key": f"/{number}", "changed": True} for number in range(30)] + [{"key": "/gone", "state": "lost"}]
    lines = run_summary(["idle", "h"], {"idle": {}, "h": {"__keyops_archived": {"results": rows}}}, ["archive"], True)
    assert lines[:2] == ["h /gone: LOST", "h /0: would be archived"]
    assert lines[10:] == ["and 21 more"]


def test_a_failed_rotation_tells_whether_the_new_key_is_installed() -> None:
    error = {"class": "ServiceError"}
    rotation = {
        "removed": [],
        "results": [{"key": key, "key_id": "old", "state": "due"} for key in ("/kept", "/restored")],
        "outcomes": {
            "/kept": {"outcome": "failed", "key_id": "new", "error": error},
            "/restored": {"outcome": "failed", "key_id": None, "error": error},
        },
    }
    assert run_summary(["h"], {"h": {"keyops_rotation": rotation}}, ["rotate"]) == [
        "h /kept new: switched, but NOT confirmed in service (ServiceError)",
        "h /restored old: NOT rotated (ServiceError)",
    ]


def test_a_staged_key_counts_as_certified_under_its_final_path() -> None:
    certified = {
        "results": [{"key": "/final", "problem": "missing", "changed": False}],
        "waiting": [{"key": "/staged", "declared_key": "/final"}],
    }
    variables = {"__keyops_provisioned": {"certified": certified}, "__keyops_certified": ["/staged"]}
    assert run_summary(["h"], {"h": variables}, ["provision"]) == ["h /final: certified"]
