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
