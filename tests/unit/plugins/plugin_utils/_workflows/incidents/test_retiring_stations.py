# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""retire_host names what a station of the playbook people leaves behind."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import host_retirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.person import (
    Cause,
    Delivery,
    Person,
    Stage,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import retiring_stations
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault


def _build_person(person_id, stage, cause=Cause.JOINED, station="old", **fields):
    now = times.format_time(times.now())
    return Person(person_id, deliveries=(Delivery(1, cause, stage, station, "token", now, now, **fields),))


def test_each_open_delivery_of_the_station_has_its_remedy():
    vault = MemoryVault()
    people = [
        _build_person("1", Stage.TAKEN, waiting=("/pages/1.txt",)),
        _build_person("2", Stage.STARTED),
        _build_person("3", Stage.STARTED, Cause.HISTORY),
        _build_person("4", Stage.READY, waiting=("/files/4.p12",), is_withdrawn=True),
        _build_person("5", Stage.TAKEN),
        _build_person("6", Stage.STARTED, station="other"),
    ]
    person_notes.add(vault, people)

    page, delivery, history, withdrawn, directory = retiring_stations.describe_deliveries(vault, ["old"])

    assert page.startswith("1: take /pages/1.txt first") and "keyops_people_resend" in page
    assert delivery.startswith("2: the delivery is unfinished")
    assert history.startswith("3: the history is unfinished. Repeat the device order")
    assert withdrawn == "4: withdrawn, so delete /files/4.p12."
    assert "delete people/" in directory
    assert retiring_stations.describe_deliveries(vault, ["web1"]) == []


def test_the_directory_of_people_stays_with_a_remedy(tmp_path, reported):
    (tmp_path / "people").mkdir()

    host_retirement.run(HostTask({"state_dir": str(tmp_path)}, False, None, None))

    (message,) = reported
    assert message.remedy.text.endswith(f"then delete {tmp_path}/people")
