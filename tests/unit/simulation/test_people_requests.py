# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Limit the requests to a vault server that one more person adds to each run, with each duty's own policy."""

from contextlib import contextmanager
from unittest import mock

import pytest
from issuers.authorities import authority
from plays.counted_fleet import CountedFleet
from plays.firm import Firm
from simulation.player.runs import Run
from vaults import openbao_duties
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import read_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server import Server

#: Enough people that every question for all their keys takes a listing.
GROUP = 34
LIMITS = {"nothing to do": 1.5, "one joiner": 1.5, "one leaver": 1.5, "one lost device": 1.5, "status": 9}


class Station:
    def __init__(self, directory, server):
        self.fleet = CountedFleet(directory, 1)
        del self.fleet.hosts["ca"]
        self.firm = Firm(directory / "host0", authority(directory / "mail-ca", days=900).folder)
        self.fleet.hosts["host0"].update(self.firm.variables)
        logins = {duty: {"token": server.log_in(duty)["token"]} for duty in ("archiver", "restorer", "auditor")}
        self.fleet.shared["keyops_vault"] = {**server.log_in("archiver"), "logins": logins}
        self.fleet.shared["keyops_letters_dir"] = str(directory / "letters")

    def count(self, playbook="people", **variables):
        """Return a run's requests, without the searches of the log, which depend on the number of events."""
        with mock.patch.object(Server, "_send", autospec=True, side_effect=Server._send) as send:
            outcome = self.fleet.measure(Run(playbook, variables)).outcome
        assert outcome.succeeded, outcome.message
        return sum("/events/" not in call.args[2] for call in send.call_args_list)

    def count_events(self):
        self.firm.take_files()
        self.count()
        counts = {name: self.count(**variables) for name, variables in self.firm.iterate_events()}
        return {**counts, "status": self.count("status")}


@pytest.fixture(autouse=True)
def _keep_the_cache(monkeypatch):
    monkeypatch.setattr(read_cache, "MAX_AGE", 3600)  # the counts must not depend on the machine's load


@contextmanager
def start_firm(directory, people):
    """Yield a station with a vault of its own, because earlier departures and orders have costs too."""
    directory.mkdir()
    with Cluster(directory / "cluster", 1) as cluster:
        station = Station(directory / "fleet", openbao_duties.Server(cluster, []))
        station.firm.hire(people)
        assert 0 < station.count() <= 57 * people
        yield station


@pytest.mark.full
def test_one_more_person_adds_few_requests(tmp_path):
    with start_firm(tmp_path / "few", GROUP) as station:
        few = station.count_events()
    with start_firm(tmp_path / "many", 2 * GROUP) as station:
        many = station.count_events()

    added = {name: (many[name] - few[name]) / GROUP for name in LIMITS}
    assert all(0 < added[name] <= limit for name, limit in LIMITS.items()), added


@pytest.mark.full
def test_renewals_add_no_request_for_each_person(tmp_path):
    with start_firm(tmp_path / "new", GROUP) as station:
        before = station.count_events()
    with start_firm(tmp_path / "renewed", GROUP) as station:
        for _renewal in range(3):
            station.firm.take_files()
            station.firm.renew_everyone()
            assert station.count() > 30 * GROUP
        after = station.count_events()

    for name in ("nothing to do", "one joiner"):  # the other runs also read the person's own former keys
        assert after[name] - before[name] < GROUP, (before, after)


@pytest.mark.full
def test_nightly_job_leaves_a_leavers_letters_to_the_restorer(tmp_path):
    with start_firm(tmp_path / "firm", GROUP) as station:
        shared = station.fleet.shared
        operator = shared["keyops_vault"]
        single_login = {name: value for name, value in operator.items() if name != "logins"}
        only_archiver = {**operator, "logins": {"archiver": operator["logins"]["archiver"]}}

        def run(playbook, vault):
            """Return the screen, and the number of letters that the run has withdrawn."""
            shared["keyops_vault"] = vault
            with mock.patch.object(mailbox, "amend", wraps=mailbox.amend) as amend:
                outcome = station.fleet.measure(Run(playbook)).outcome
            assert outcome.succeeded, outcome.message
            assert "may be open" not in outcome.screen
            return outcome.screen, sum(len(call.args[2]) for call in amend.call_args_list)

        station.firm.take_files()
        station.count(keyops_people_add_device="e00000", keyops_reason="a phone")
        assert "review request" in run("status", operator)[0]
        station.firm.dismiss(station.firm.rows[0])

        assert [run("people", vault)[1] for vault in (only_archiver, single_login)] == [0, 0]
        assert "review request" not in run("status", operator)[0]
        assert run("people", operator)[1] > 0
        assert run("people", operator)[1] == 0
