# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Units that reach systemd's start limit, and units that cannot reload."""

import datetime
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509
from simulation.player import modules
from simulation.player.runs import Run

REMEDY = "Move nginx from reload to restart"


def provision(simulation, *names):
    host = simulation.world.add_host(*names)
    assert simulation.run(Run("apply")).succeeded
    simulation.settle()
    return host


def remove_reload(host, **changes):
    host.manager.write("nginx", replace(host.manager.read("nginx"), can_reload=False, **changes))


def read_certificate(host, name):
    return Path(host.items[name]["certificate"]).read_bytes()


def require_that_the_remedy_works(simulation, host):
    host.items["api"].update(reload=[], restart=["nginx"])
    outcome = simulation.run(Run("apply"))
    assert outcome.succeeded, outcome.message
    assert host.manager.get_served_path("api").read_bytes() == read_certificate(host, "api")


def test_a_unit_at_its_start_limit_runs_again_with_the_restored_key(simulation):
    host = provision(simulation, "shop")
    former = read_certificate(host, "shop")
    simulation.world.clock.advance(days=70)
    host.set_service_fault("haproxy", "rejects")

    assert "The services work with them now" in simulation.run(Run("apply")).message

    assert (host.manager.read("haproxy").state, read_certificate(host, "shop")) == ("active", former)


@pytest.mark.parametrize("reuse_key", [False, True])
def test_a_unit_that_cannot_reload_keeps_its_pair_and_blocks_no_other_key(simulation, reuse_key):
    host = provision(simulation, "api", "shop")
    host.items["api"]["reuse_key"] = reuse_key
    remove_reload(host)
    former = {name: read_certificate(host, name) for name in ("api", "shop")}
    simulation.world.clock.advance(days=70)

    for check_mode in (True, False):
        message = simulation.run(Run("apply", check_mode=check_mode)).message
        assert "(unit-cannot-reload)" in message and REMEDY in message

    assert read_certificate(host, "api") == former["api"] and read_certificate(host, "shop") != former["shop"]
    assert not Path(host.items["api"]["key"] + ".next").exists()
    require_that_the_remedy_works(simulation, host)
    assert read_certificate(host, "api") != former["api"]


@pytest.mark.parametrize("cause", ["expiry", "theft"])
def test_a_pair_that_cannot_stay_is_replaced_and_not_restored(simulation, cause):
    host = provision(simulation, "api")
    remove_reload(host)
    former = read_certificate(host, "api")
    loads = host.manager.read("nginx").loads
    if cause == "expiry":
        remaining = x509.load_pem_x509_certificate(former).not_valid_after_utc - simulation.world.clock.now()
        simulation.world.clock.advance(days=remaining // datetime.timedelta(days=1) - 1)
        run = Run("apply")
    else:
        key_id = simulation.state.find_key(host.items["api"]["key"]).key_id
        run = Run("compromise", {"keyops_compromised_keys": [key_id], "keyops_reason": "theft"})

    outcome = simulation.run(run)

    assert not outcome.succeeded and REMEDY in outcome.output
    assert read_certificate(host, "api") != former
    assert host.manager.read("nginx").loads == loads
    require_that_the_remedy_works(simulation, host)


def test_a_first_key_is_installed_although_its_unit_cannot_reload(simulation):
    host = simulation.world.add_host("api")
    item = host.items["api"]
    remove_reload(host, state="active", files={"api": [item["key"], item["certificate"]]})

    assert REMEDY in simulation.run(Run("apply")).message

    first = read_certificate(host, "api")
    require_that_the_remedy_works(simulation, host)
    assert read_certificate(host, "api") == first


def test_a_stopped_unit_needs_no_reload(simulation):
    host = provision(simulation, "api")
    remove_reload(host, state="inactive")
    host.manager.get_served_path("api").unlink()
    former = read_certificate(host, "api")
    simulation.world.clock.advance(days=70)

    assert simulation.run(Run("apply")).succeeded
    assert read_certificate(host, "api") != former


def test_the_units_of_an_idle_host_are_not_queried(simulation, monkeypatch):
    remove_reload(provision(simulation, "api"))
    monkeypatch.setitem(modules._BUILTIN, "service", lambda _call: pytest.fail("a unit was queried"))

    assert simulation.run(Run("apply")).succeeded
