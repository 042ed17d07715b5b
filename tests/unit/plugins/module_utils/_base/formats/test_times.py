# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Times have one form, and periods end by the calendar."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import periods, times


@pytest.mark.parametrize("text", ["1950-01-01T00:00:00Z", "2024-02-29T23:59:59Z", "9999-12-31T23:59:59Z"])
def test_a_time_comes_back_as_it_was(text):
    assert times.format_time(times.parse(text)) == text


@pytest.mark.parametrize(
    "text",
    [
        *("", "2026-01-01", "2026-1-01T00:00:00Z", "2026-01-01 00:00:00Z", "2026-01-01T00:00:00"),
        *("2026-01-01T00:00:00z", "2026-02-29T00:00:00Z", "2026-13-01T00:00:00Z", "2026-01-01T24:00:00Z"),
        *("2026-01-01T00:00:60Z", "0999-01-01T00:00:00Z", "2026-01-01T00:00:00Z\n"),
    ],
)
def test_refuses_every_other_form(text):
    with pytest.raises(FormatError):
        times.parse(text)


@pytest.mark.parametrize(
    ("start", "period", "end"),
    [
        ("2026-01-31T00:00:00Z", "1mo", "2026-03-01T00:00:00Z"),
        ("2024-02-29T00:00:00Z", "1y", "2025-03-01T00:00:00Z"),
        ("2026-10-31T00:00:00Z", "2mo", "2026-12-31T00:00:00Z"),
        ("2026-01-31T00:00:00Z", "12mo", "2027-01-31T00:00:00Z"),
        ("2026-01-01T00:00:00Z", "90min", "2026-01-01T01:30:00Z"),
        ("9999-06-30T00:00:00Z", "1y", "9999-12-31T23:59:59Z"),
    ],
)
def test_a_period_ends_by_the_calendar(start, period, end):
    assert times.format_time(periods.add_period(times.parse(start), period)) == end
