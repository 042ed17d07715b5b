# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A schedule that cron would reject or never run is refused, with its cause."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.filter.cron_problem import explain_cron_problem

VALID = [
    *("@daily", "17 3 * * *", "*/15 0-23/2 1,15 * *", "00 03 * Jan,JUL mon-fri", "59 23 31 12 7", "*/60 * * * *"),
    *("0 0 29 2 *", "0 0 30 2 mon", "0 0 31 2,3 *", "0~30 3 * * *", "0 0 * * 6-7,0-0"),
]
INVALID = {
    "": "five fields",
    "17 3 * *": "five fields",
    "17  3 * *": "five fields",
    "* * * * * root true #": "five fields",
    "@reboot": "@hourly",
    "60 3 * * *": "no minute 60; use 0 to 59",
    "17 25 * * *": "no hour 25; use 0 to 23",
    "0 0 0 * *": "no day of the month 0",
    "0 0 * 13 *": "no month 13",
    "0 0 * * 8": "no day of the week 8",
    "0 0 * * monday": "sun to sat",
    "0 mon * * *": "no hour mon",
    "0~99 * * * *": "no minute 99",
    "*/0 * * * *": "step 0",
    "5/10 * * * *": "not valid as the minute",
    "1, * * * *": "not valid as the minute",
    "0 0 * * *\n": "not valid as the day of the week",
    "\u0663 0 * * *": "not valid as the minute",
    "0 22-2 * * *": "write 22-23,0-2",
    "0 0 * * sat-sun": "write 6-7,0-0",
    "0 0 30 2 *": "never run",
    "0 0 31 apr,jun *": "never run",
    "1," * 300 + "1 * * * *": "500 characters",
}


@pytest.mark.parametrize("schedule", VALID)
def test_a_valid_schedule_has_no_problem(schedule: str) -> None:
    assert explain_cron_problem(schedule) == ""


@pytest.mark.needs("cron")
def test_cron_reads_what_is_accepted(tmp_path: Path) -> None:
    crontab = tmp_path / "crontab"
    crontab.write_text("".join(f"{schedule} true\n" for schedule in VALID))
    subprocess.run(["crontab", "-n", crontab], check=True, capture_output=True)  # only checks the syntax


@pytest.mark.parametrize("schedule", INVALID, ids=lambda schedule: schedule[:30])
def test_a_mistake_is_named(schedule: str) -> None:
    assert INVALID[schedule] in explain_cron_problem(schedule)
