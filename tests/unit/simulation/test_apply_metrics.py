# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The statistics of a job with the playbook apply, from the real results of its steps."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from plays.counted_fleet import CountedFleet
from simulation.player import modules
from simulation.player.runs import Run, describe_scheduled_run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.job_statistics import Statistics


@pytest.fixture(name="fleet")
def _fleet(tmp_path: Path) -> CountedFleet:
    return CountedFleet(tmp_path / "fleet", 1)


def run_job(fleet: CountedFleet, playbook: str = "apply", succeeds: bool = True) -> Statistics:
    statistics = Statistics()
    run_module = modules.run

    def count(call: modules.Call) -> dict:
        result = run_module(call)
        if call.configure is None:  # a callback does not see the actions that another one runs
            statistics.take(call.action, result, call.options, call.check_mode)
            statistics.take_keys(call.host, call.action, result, call.check_mode)
        return result

    with mock.patch.object(modules, "run", count):
        outcome = fleet.measure(Run(playbook, describe_scheduled_run(fleet.directory / "history.json"))).outcome
    assert outcome.succeeded == succeeds, outcome.message
    return statistics


def read_expiry(item: dict) -> int:
    return int(x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()).not_valid_after_utc.timestamp())


def test_a_certificate_from_a_ca_on_a_host_is_watched_from_the_run_that_orders_it(fleet: CountedFleet) -> None:
    item = fleet.add_key("host0", "www", "authentication", "ca")
    assert run_job(fleet).rotation["host0"][item["key"]]["expires"] == read_expiry(item)

    first_expiry = read_expiry(item)
    item["request"] = {"subject": "CN=renamed"}
    item["issuer"]["authority"]["days"] = 50
    assert run_job(fleet).rotation["host0"][item["key"]]["expires"] == read_expiry(item) != first_expiry


def test_apply_counts_what_archive_and_rotate_count(fleet: CountedFleet) -> None:
    mail = fleet.add_key("host0", "mail", "key_agreement", "ca")
    www = fleet.add_key("host0", "www", "authentication", "ca")
    assert run_job(fleet).keys == {"archived": 1, "present": 0, "refused": 0, "pending": 0}

    idle = run_job(fleet)
    assert idle.keys == run_job(fleet, "archive").keys
    assert idle.rotation == run_job(fleet, "rotate").rotation

    www["algorithm"] = "ec-p384"
    due = run_job(fleet)
    outcomes = {key: row["outcome"] for key, row in due.rotation["host0"].items()}
    assert outcomes == {mail["key"]: "unchanged", www["key"]: "rotated"}
    assert (due.keys, due.failed_keys) == (idle.keys, {})


@pytest.mark.parametrize("usage", ["authentication", "key_agreement"])
def test_a_lost_key_has_failed_and_the_other_stays_watched(fleet: CountedFleet, usage: str) -> None:
    lost, other = (fleet.add_key("host0", name, usage, "ca") for name in ("lost", "other"))
    run_job(fleet)
    Path(lost["key"]).unlink()

    statistics = run_job(fleet, succeeds=False)

    assert statistics.failed_keys == {"host0": [lost["key"]]}
    assert statistics.rotation["host0"][lost["key"]]["outcome"] == "failed"
    assert statistics.rotation["host0"][other["key"]]["expires"] == read_expiry(other)


def test_a_key_that_the_archive_refuses_has_failed(fleet: CountedFleet) -> None:
    signing = fleet.add_key("host0", "www", "authentication", "ca")
    run_job(fleet)
    copy = Path(shutil.copy(signing["key"], fleet.directory / "host0/export-1.pem"))
    fleet.hosts["host0"]["keyops_keys"] = [{"key": str(copy.parent), "match": "export-*.pem", "usage": "key_agreement"}]

    statistics = run_job(fleet, succeeds=False)

    assert statistics.failed_keys == {"host0": [str(copy)]}
    assert statistics.keys["refused"] == 1
