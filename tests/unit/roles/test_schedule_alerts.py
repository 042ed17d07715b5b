# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The manual's alerts for certificates are silent while a daily job renews them, and fire before they expire."""

from __future__ import annotations

import datetime
import re
from pathlib import Path

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import due_dates

_PAGE = Path(__file__).parents[3] / "docs/reference/schedule.md"
_RULES = Path(__file__).parents[3] / "examples/prometheus/keyops.rules.yml"
_DAY = datetime.timedelta(days=1)


def _read_limits() -> list[tuple[datetime.timedelta, datetime.timedelta]]:
    """Return, for each alert, the remaining time below which it fires, and the age that a certificate must have."""
    (group,) = yaml.safe_load(_RULES.read_text())["groups"]
    limits = []
    for rule in group["rules"]:
        remaining = re.search(r"certificate_expiry_timestamp_seconds - time\(\) < (\d+) \* (\d+)", rule["expr"])
        if remaining:
            age = re.search(r"offset (\d+)d", rule["expr"])
            seconds = int(remaining[1]) * int(remaining[2])
            limits.append((datetime.timedelta(seconds=seconds), int(age[1]) * _DAY if age else 0 * _DAY))
    return limits


def test_the_manual_names_only_shipped_rules() -> None:
    (group,) = yaml.safe_load(_RULES.read_text())["groups"]
    named = set(re.findall(r"`(Keyops\w+)`", _PAGE.read_text()))
    assert named
    assert named <= {rule["alert"] for rule in group["rules"]}


@pytest.mark.parametrize(("hours", "notice_days"), [(144, 1), (160, 1), (24 * 24, 7), (45 * 24, 7), (90 * 24, 7)])
def test_only_a_missed_renewal_raises_an_alert(hours: int, notice_days: int) -> None:
    start = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
    end = start + datetime.timedelta(hours=hours)
    latest_renewal = due_dates.compute_due_time(start, end, due_dates.DEFAULT_AHEAD) + _DAY

    first_alert = min(max(end - remaining, start + age) for remaining, age in _read_limits())

    assert latest_renewal <= first_alert <= end - notice_days * _DAY
