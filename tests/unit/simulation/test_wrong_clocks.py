# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One wrong clock neither ends a working certificate nor destroys a key early."""

import datetime
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from plays import problem_ends
from simulation.clock import CONTROLLER
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import clocks, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import released_disk_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

HOST = "host1"


def provision(simulation, name, **options):
    item = simulation.world.add_host().add_item(name)
    item.update(options)
    assert simulation.run(Run("provision")).succeeded
    return item


def run_with_error(simulation, machine, days, playbook="rotate", **variables):
    with mock.patch.dict(simulation.world.clock.errors, {machine: datetime.timedelta(days=days)}):
        return simulation.run(Run(playbook, variables))


def name_key(simulation):
    return {"keyops_rotate_key_ids": [key.key_id for key in simulation.list_declared_keys()]}


def read_files(item):
    return Path(item["key"]).read_bytes(), Path(item["certificate"]).read_bytes()


def is_valid(simulation, item):
    certificate = x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())
    return certificate.not_valid_before_utc <= simulation.world.clock.now() <= certificate.not_valid_after_utc


def count_predecessors(simulation):
    return sum(copy.is_predecessor for copy in simulation.state.copies)


@pytest.mark.parametrize(
    ("playbook", "options", "is_ca_on_controller"),
    [
        ("rotate", {}, True),
        ("rotate", {"reuse_key": True}, True),
        ("rotate", {"issuer": "self_signed"}, True),
        ("provision", {}, True),
        ("rotate", {}, False),
        ("rotate", {"reuse_key": True}, False),
    ],
)
def test_controller_that_is_ahead_replaces_no_working_certificate(simulation, playbook, options, is_ca_on_controller):
    simulation.world.is_ca_on_controller = is_ca_on_controller
    item = provision(simulation, "www", **options)
    before = read_files(item)

    for _night in range(2):
        outcome = run_with_error(simulation, CONTROLLER, 365, playbook)
        assert "correct_clock" in [remedy["action"] for remedy in outcome.remedies], outcome.message
        assert "revoked" not in outcome.message and "until you remove" not in outcome.message
        assert not outcome.succeeded and read_files(item) == before

    simulation.world.clock.advance(days=70)
    outcome = simulation.run(Run("rotate"))
    assert outcome.succeeded, outcome.message
    assert read_files(item) != before and is_valid(simulation, item)


@pytest.mark.parametrize("reuse_key", [False, True])
def test_certificate_that_is_not_valid_yet_on_both_clocks_is_replaced(simulation, reuse_key):
    year = datetime.timedelta(days=365)
    with mock.patch.dict(simulation.world.clock.errors, {CONTROLLER: year, HOST: year}):
        item = provision(simulation, "www", reuse_key=reuse_key)
    assert not is_valid(simulation, item)

    assert "is not valid before" in simulation.run(Run("rotate")).screen
    assert is_valid(simulation, item)


@pytest.mark.parametrize("playbook", ["rotate", "provision"])
@pytest.mark.parametrize("machine", [HOST, CONTROLLER])
def test_one_clock_that_is_behind_makes_no_certificate_due(simulation, machine, playbook):
    simulation.world.clock.advance(days=10)
    item = provision(simulation, "www")
    before = read_files(item)
    outcome = run_with_error(simulation, machine, -3, playbook)
    assert outcome.succeeded, outcome.message
    assert read_files(item) == before


def test_stolen_key_is_replaced_on_a_host_that_is_behind(simulation):
    item = provision(simulation, "www")
    (key,) = simulation.list_declared_keys()
    simulation.world.clock.advance(days=10)
    theft = {"keyops_compromised_keys": [key.key_id], "keyops_reason": "stolen"}
    outcome = run_with_error(simulation, HOST, -3, "compromise", **theft)
    assert outcome.succeeded, outcome.message
    assert simulation.state.find_key(item["key"]) is not key


@pytest.mark.parametrize("days", [365, -365])
def test_host_on_which_no_certificate_is_valid_is_still_renewed(simulation, days):
    item = provision(simulation, "www")
    simulation.world.clock.advance(days=95)
    assert run_with_error(simulation, HOST, days).succeeded
    assert is_valid(simulation, item)


@pytest.mark.parametrize("machine", [CONTROLLER, HOST])
@pytest.mark.parametrize(("error_at_switch", "later_error"), [(0, 20), (-20, 0)])
def test_retention_must_pass_on_both_clocks_from_their_own_starts(simulation, machine, error_at_switch, later_error):
    simulation.world.variables["keyops_rotate_keep"] = "10d"
    simulation.world.clock.advance(days=30)
    provision(simulation, "mail")
    assert run_with_error(simulation, machine, error_at_switch, **name_key(simulation)).succeeded

    assert "has passed for both" in run_with_error(simulation, machine, later_error).screen
    assert count_predecessors(simulation) == 1

    simulation.world.clock.advance(days=11)
    assert simulation.run(Run("rotate")).succeeded
    assert count_predecessors(simulation) == 0


@pytest.mark.parametrize("machine", [CONTROLLER, HOST])
def test_usage_period_must_pass_on_both_clocks(simulation, machine):
    provision(simulation, "mail")
    assert simulation.run(Run("rotate", name_key(simulation))).succeeded
    policy = {"keyops_policy": {"usages": {"key_agreement": {"recipient_usage_period": "10d"}}}}

    assert "has passed for both" in run_with_error(simulation, machine, 20, **policy).screen
    assert count_predecessors(simulation) == 1

    simulation.world.clock.advance(days=11)
    assert simulation.run(Run("rotate", policy)).succeeded
    assert count_predecessors(simulation) == 0


@pytest.mark.parametrize("machine", [CONTROLLER, HOST])
def test_released_disk_key_stays_until_its_request_has_expired_on_both_clocks(disk_site, machine, monkeypatch):
    clock = disk_site.world.clock
    note = released_disk_keys.RequestNote("1" * 64, times.format_time(clock.now() + datetime.timedelta(days=1)))
    with SqliteVault(str(disk_site.world.vault_path)) as vault:
        released_disk_keys.add_note(vault, [disk_site.key_id], note)
    monkeypatch.setattr(released_disk_keys, "_has_quorum", lambda *_arguments: True)

    with mock.patch.dict(clock.errors, {machine: datetime.timedelta(hours=36)}):
        assert not disk_site.run("rotate").changed
    clock.advance(days=2)
    assert disk_site.run("rotate").changed


def test_released_disk_key_that_a_slow_clock_keeps_fails_after_a_day(disk_site, monkeypatch):
    clock = disk_site.world.clock
    note = released_disk_keys.RequestNote("1" * 64, times.format_time(clock.now() + datetime.timedelta(days=1)))
    with SqliteVault(str(disk_site.world.vault_path)) as vault:
        released_disk_keys.add_note(vault, [disk_site.key_id], note)
    monkeypatch.setattr(released_disk_keys, "_has_quorum", lambda *_arguments: True)
    clock.advance(days=3)
    clock.errors[HOST] = datetime.timedelta(days=-3)

    problem_ends.check(
        "released-disk-key-overdue",
        lambda added: disk_site.run("rotate", None, audit_accepted=added.get("keyops_audit_accepted", [])),
        "Correct the clock",
        lambda _problem: clock.errors.clear(),
    )


@pytest.mark.parametrize(
    ("begins", "ends", "is_refused"), [(60, 999, False), (61, 999, True), (-999, -60, False), (-999, -61, True)]
)
def test_new_certificate_may_be_an_hour_from_valid(begins, ends, is_refused):
    now = times.now()
    minute = datetime.timedelta(minutes=1)
    new = (now + begins * minute, now + ends * minute)
    assert bool(clocks.find_conflict(new, (now - minute, now + minute), now)) is is_refused
