# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Count the requests for one more host, which has two keys from a CA on another host, and archives one of them."""

import time
from unittest import mock

import pytest
from plays.counted_fleet import CountedFleet
from simulation.player import modules
from simulation.player.runs import Run
from vaults import openbao_duties
from vaults.openbao_cluster import Cluster

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import read_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.server import Server

HOSTS = ("host0", "host1")
#: Two revisions and their end, the sealed key, two shares, the register, freezes and the receipt's event.
PER_PREDECESSOR = 9


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    """Enough hosts to be indexed, with the archiver's credential for a server. Only ``HOSTS`` have keys."""
    monkeypatch.setattr(read_cache, "MAX_AGE", 3600)  # the counts must not depend on the machine's load
    with Cluster(tmp_path / "cluster", 1) as cluster:
        counted = CountedFleet(tmp_path / "fleet", 10)
        counted.shared["keyops_vault"] = openbao_duties.Server(cluster, []).log_in("archiver")
        assert counted.measure(Run("provision", limit="ca")).outcome.succeeded
        for host in HOSTS:
            counted.add_key(host, "web", "signature", ca_host="ca")
            counted.add_key(host, "mail", "key_agreement", ca_host="ca")
        yield counted


def count(fleet, playbook, **variables):
    """Run a playbook, and return the HTTP requests of its last host. The first does the work that a run needs once."""
    running = []
    senders = []
    run_action, send = modules._run_action, Server._send

    def run_for_host(call):
        running.append(call.host)
        try:
            return run_action(call)
        finally:
            running.pop()

    def send_counted(*arguments, **options):
        senders.extend(running[:1])
        return send(*arguments, **options)

    with mock.patch.object(modules, "_run_action", run_for_host), mock.patch.object(Server, "_send", send_counted):
        outcome = fleet.measure(Run(playbook, variables, limit=",".join(HOSTS))).outcome
    assert outcome.succeeded, outcome.message
    assert HOSTS[-1] in senders
    return senders.count(HOSTS[-1])


def count_rotation(fleet):
    time.sleep(1)  # the keys' times are in whole seconds
    return count(fleet, "rotate", keyops_rotate_before=times.format_time(times.now()))


@pytest.mark.parametrize("rotations", [1, pytest.param(5, marks=pytest.mark.full)])
def test_the_requests_for_one_host_are_limited(fleet, rotations):
    assert count(fleet, "provision") <= 109
    assert count(fleet, "provision") <= 41
    assert count(fleet, "archive") <= 21
    assert count_rotation(fleet) <= 217

    # Up to seven location notes follow a summary, and the end of a journal takes a binary search.
    # Every 32 events, one worker also verifies the heads that the controller is about to forget.
    for _rotation in range(1, rotations):
        assert count_rotation(fleet) <= 265
    assert count(fleet, "rotate") <= 41 + rotations  # each old key may have been banned
    assert count(fleet, "provision") <= 50 + PER_PREDECESSOR * rotations
