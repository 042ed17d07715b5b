# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A predecessor's retention must have passed on both clocks, each counted from its own start."""

import datetime

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.key_facts import Criteria
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.key_records import KeyRecords
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.predecessor_plans import (
    plan_predecessors,
)

ITEM = {"key": "/k/mail.key", "format": None, "old_keys": None}


def day(number):
    return datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC) + datetime.timedelta(days=number)


@pytest.mark.parametrize(
    ("host_days", "controller_days", "is_removed"),
    [
        ((0, 10), (0, 10), True),
        ((365, 375), (0, 10), True),
        ((0, 1), (0, 365), False),
        ((0, 365), (0, 1), False),
        ((-365, 1), (0, 1), False),
        ((0, 1), (-365, 1), False),
    ],
)
def test_keep_passes_on_both_clocks(host_days, controller_days, is_removed):
    old = {
        "key": "/k/mail.key.old",
        "key_id": "old",
        "signs": False,
        "is_ca": False,
        "replaced": times.format_time(day(host_days[0])),
        "replaced_on_controller": times.format_time(day(controller_days[0])),
    }
    row = {"key_id": "new", "state": "current", "begun": False, "old": [old]}
    row["now"] = times.format_time(day(host_days[1]))
    (planned,) = plan_predecessors(row, ITEM, KeyRecords(), Criteria(day(controller_days[1]), keep="10d"))
    assert planned["retire"] is is_removed
