# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What runs, the summary and the status do about services that were not seen with their key's certificate."""

from dataclasses import replace
from pathlib import Path

import pytest
from plays import problem_ends
from simulation import drill, sockets
from simulation.player.runs import Run


def test_a_reload_without_verify_is_reported_as_not_checked(simulation):
    world = simulation.world
    host = world.add_host("www", "api")
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    world.clock.advance(days=70)
    assert "not checked" not in simulation.run(Run("rotate", check_mode=True)).screen

    outcome = simulation.run(Run("rotate"))

    assert outcome.succeeded and "WARNING" not in outcome.screen
    (line,) = [line for line in outcome.screen.splitlines() if "not checked" in line]
    assert host.items["api"]["key"] in line and "rotated, " in line
    assert "not checked" not in simulation.run(Run("rotate")).screen

    status = simulation.run(Run("status"))
    assert status.succeeded and "1 TLS key(s): what their services serve is not checked" in status.screen
    unchecked = drill.read_status_file(world)["certificates"]["unchecked"]
    assert [Path(row["key"]).stem for row in unchecked] == ["api"]

    assert "add verify" in status.screen

    host.items["api"]["verify"] = {"command": ["false"], "timeout": 1}
    assert "Without verify" not in simulation.run(Run("status")).screen


def _provision(simulation, *names):
    host = simulation.world.add_host(*names)
    assert simulation.run(Run("provision")).succeeded
    simulation.settle()
    return host


def _repeat(simulation, playbook):
    return lambda variables: simulation.run(Run(playbook, variables))


def _list_old_keys(item):
    key = Path(item["key"])
    return [path for path in key.parent.glob(f"{key.name}.*") if b"PRIVATE KEY" in path.read_bytes()]


def _is_incident_open(simulation):
    texts = [row["text"] for row in drill.read_status_file(simulation.world)["next"]]
    return any(text.startswith("Unfinished") and "may still use the stolen key" in text for text in texts)


def test_adding_verify_checks_the_certificate_in_use_without_a_reload(simulation, tmp_path):
    host = _provision(simulation, "api")
    item = host.items["api"]
    loads = host.manager.read(item["reload"][0]).loads
    item["verify"] = {"command": ["test", "-e", str(tmp_path / "works")], "timeout": 1}

    def repair(_problem):
        assert "Not verified" in simulation.run(Run("status")).screen
        (tmp_path / "works").touch()

    problem_ends.check("certificate-not-served", _repeat(simulation, "apply"), "Configure the service", repair)
    (tmp_path / "works").unlink()
    assert simulation.run(Run("apply")).succeeded
    assert "Not verified" not in simulation.run(Run("status")).screen
    assert host.manager.read(item["reload"][0]).loads == loads


def test_a_first_certificate_that_is_not_served_is_a_problem_after_a_day(simulation):
    host = _provision(simulation, "www")
    item = host.add_item("new")
    item["verify"] = {"command": ["false"], "timeout": 1}
    for _run in range(2):
        outcome = simulation.run(Run("apply"))
        assert outcome.succeeded and "not served yet" in outcome.screen

    simulation.world.clock.advance(days=1)

    outcome = simulation.run(Run("apply"))
    assert not outcome.succeeded and "certificate-not-served" in outcome.screen


def test_a_stopped_service_keeps_its_old_key_and_is_still_renewed(simulation):
    host = _provision(simulation, "api")
    item = host.items["api"]
    (name,) = item["reload"]
    host.manager.write(name, replace(host.manager.read(name), state="inactive"))
    host.manager.get_served_path("api").unlink()

    for days, is_renewed in ((70, True), (1, False), (70, True)):
        certificate = Path(item["certificate"]).read_bytes()
        simulation.world.clock.advance(days=days)
        outcome = simulation.run(Run("apply"))
        assert outcome.succeeded and "the old key stays" in outcome.screen
        assert len(_list_old_keys(item)) == 1 and outcome.changed == is_renewed
        assert (Path(item["certificate"]).read_bytes() != certificate) == is_renewed

    host.manager.load(name, is_restart=True)
    assert simulation.run(Run("apply")).succeeded
    assert not _list_old_keys(item)


def _steal_reloaded_key(simulation):
    """Return the host, the item and the run of compromise for a server's key whose service is only reloaded."""
    host = _provision(simulation, "api")
    item = host.items["api"]
    (name,) = item["reload"]
    host.manager.write(name, replace(host.manager.read(name), has_history=True))
    del item["verify"]
    simulation.run(Run("status"))
    (row,) = drill.read_status_file(simulation.world)["certificates"]["unchecked"]
    return host, item, Run("compromise", {"keyops_compromised_keys": [row["key_id"]], "keyops_reason": "stolen"})


def test_an_unconfirmed_reload_does_not_hold_back_the_next_renewal(simulation):
    host, item, compromise = _steal_reloaded_key(simulation)
    assert not simulation.run(compromise).succeeded
    certificate = Path(item["certificate"]).read_bytes()

    simulation.world.clock.advance(days=70)

    def restart(_problem):
        assert Path(item["certificate"]).read_bytes() != certificate
        host.manager.load(item["reload"][0], is_restart=True)

    problem_ends.check("reload-not-confirmed", _repeat(simulation, "apply"), "Restart the service", restart)


@pytest.mark.parametrize("is_ca_on_controller", [False, True])
def test_a_certificate_for_new_names_is_searched_for_too(simulation, is_ca_on_controller):
    simulation.world.is_ca_on_controller = is_ca_on_controller
    host = _provision(simulation, "api")
    item = host.items["api"]
    (name,) = item["reload"]
    with sockets.listen(host, name):
        host.set_service_fault(name, "ignores")
        item["request"]["subject_alt_name"] = ["DNS:api.example.com", "DNS:other.example.com"]
        assert "old-certificate-served" in simulation.run(Run("apply")).screen

        run = _repeat(simulation, "apply")
        problem_ends.check("old-certificate-served", run, "Fix what", lambda _: host.set_service_fault(name, ""))


@pytest.mark.parametrize("change", ["rotation", "renewal", "names"])
def test_a_renewal_without_a_service_is_a_problem_until_the_item_names_one(simulation, change):
    host = _provision(simulation, "api")
    item = host.items["api"]
    reload = item.pop("reload")
    del item["verify"]
    assert "each renewal will fail the run" in simulation.run(Run("validate")).screen
    assert simulation.run(Run("apply")).succeeded
    certificate = Path(item["certificate"]).read_bytes()

    item["reuse_key"] = change == "renewal"
    if change == "names":
        item["request"]["subject_alt_name"] = ["DNS:api.example.com", "DNS:other.example.com"]
    else:
        simulation.world.clock.advance(days=70)
    for check_mode in (True, False):
        assert "service-not-named" in simulation.run(Run("apply", check_mode=check_mode)).screen
    assert Path(item["certificate"]).read_bytes() != certificate

    problem_ends.check(
        "service-not-named", _repeat(simulation, "apply"), "restart", lambda _: item.update(restart=reload)
    )
    assert host.manager.get_served_path("api").read_bytes() == Path(item["certificate"]).read_bytes()


@pytest.mark.parametrize("remedy", ["restart", "verify: false"])
def test_a_reload_whose_sockets_are_unknown_is_a_problem(simulation, remedy):
    item = _provision(simulation, "api").items["api"]
    del item["verify"]
    simulation.world.clock.advance(days=70)

    def correct(problem):
        assert "cannot find its sockets" in problem.text
        item.update({"restart": item.pop("reload")} if remedy == "restart" else {"verify": False})

    problem_ends.check("reload-not-confirmed", _repeat(simulation, "apply"), remedy, correct)


def test_a_banned_key_is_replaced_while_its_service_still_serves_the_one_before(simulation):
    host = _provision(simulation, "api")
    item = host.items["api"]
    (name,) = item["reload"]
    del item["verify"]
    simulation.world.clock.advance(days=70)
    with sockets.listen(host, name):
        host.set_service_fault(name, "ignores")
        assert "old-certificate-served" in simulation.run(Run("apply")).screen
        key_id = simulation.state.find_key(item["key"]).key_id

        outcome = simulation.run(Run("compromise", {"keyops_compromised_keys": [key_id], "keyops_reason": "stolen"}))

    assert not outcome.succeeded and simulation.state.find_key(item["key"]).key_id != key_id


def test_one_failing_service_leaves_the_other_keys_of_an_incident_replaced(simulation):
    host = _provision(simulation, "www", "shop")
    items = [host.items["www"], host.items["shop"]]
    key_ids = [simulation.state.find_key(item["key"]).key_id for item in items]
    host.set_service_fault("haproxy", "fails")

    outcome = simulation.run(Run("compromise", {"keyops_compromised_keys": key_ids, "keyops_reason": "stolen"}))

    assert not outcome.succeeded and "Remove " not in outcome.message
    report = outcome.screen.rpartition("Replaced:")[2].partition("Failures:")[0]
    replaced, _heading, unconfirmed = report.partition("a service may still use the stolen key:")
    assert [item["key"] in replaced for item in items] == [True, False]
    assert [item["key"] in unconfirmed for item in items] == [False, True]


@pytest.mark.parametrize("remedy", ["restart", "verify: false"])
def test_a_reload_alone_does_not_close_an_incident(simulation, remedy):
    host, item, compromise = _steal_reloaded_key(simulation)
    (name,) = item["reload"]

    for _run in range(2):
        outcome = simulation.run(compromise)
        assert not outcome.succeeded and "was only reloaded" in outcome.message
    assert _is_incident_open(simulation)

    if remedy == "restart":
        host.manager.load(name, is_restart=True)
    else:
        item["verify"] = False
    assert simulation.run(compromise).succeeded
    assert not _list_old_keys(item) and not _is_incident_open(simulation)


def _steal_key_without_service(simulation):
    """Return the host, the item and the run of compromise for a server's key whose item names no service."""
    host = simulation.world.add_host("www")
    item = host.add_item("new")
    del item["verify"]
    assert simulation.run(Run("provision")).succeeded
    key_id = simulation.state.find_key(item["key"]).key_id
    return host, item, Run("compromise", {"keyops_compromised_keys": [key_id], "keyops_reason": "stolen"})


@pytest.mark.parametrize("remedy", [{"restart": ["nginx"]}, {"verify": {"command": ["true"]}}, {"verify": False}])
def test_a_new_file_alone_does_not_close_an_incident(simulation, remedy):
    host, item, compromise = _steal_key_without_service(simulation)

    outcome = simulation.run(compromise)

    assert not outcome.succeeded and "names no service" in outcome.message
    assert len(_list_old_keys(item)) == 1 and simulation.state.revoked
    assert _is_incident_open(simulation)

    starts = host.manager.read("nginx").starts
    item.update(remedy)
    assert simulation.run(compromise).succeeded
    assert host.manager.read("nginx").starts == starts + ("restart" in remedy)
    assert not _list_old_keys(item) and not _is_incident_open(simulation)


def test_an_unnamed_server_fails_later_runs_but_is_still_renewed(simulation):
    host, item, compromise = _steal_key_without_service(simulation)
    item["fullchain"] = str(host.keys_dir / "new-chain.pem")  # a copy is no service
    assert not simulation.run(compromise).succeeded
    certificate = Path(item["certificate"]).read_bytes()

    outcome = simulation.run(Run("apply"))
    assert not outcome.succeeded and "service-not-named" in outcome.screen
    assert "NOT confirmed in service" in outcome.screen and _is_incident_open(simulation)

    simulation.world.clock.advance(days=70)

    def name_server(_problem):
        assert Path(item["certificate"]).read_bytes() != certificate
        item["restart"] = ["nginx"]

    problem_ends.check("service-not-named", _repeat(simulation, "apply"), "Name the server", name_server)


def test_the_summary_names_a_key_whose_pending_reload_is_completed(simulation):
    host = _provision(simulation, "www")
    item = host.add_item("new")
    item["reload"] = ["ngnix"]
    assert not simulation.run(Run("apply")).succeeded

    item["reload"] = host.items["www"]["reload"]
    outcome = simulation.run(Run("apply"))

    assert outcome.succeeded and "No key was changed" not in outcome.screen
    assert any(item["key"] in line and "put into service" in line for line in outcome.screen.splitlines())
