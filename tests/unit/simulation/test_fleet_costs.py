# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A playbook's cost grows no faster than the number of its hosts, and not with the hosts that --limit excludes."""

import shutil
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from faults.outside import key_id
from plays.counted_fleet import Cost, CountedFleet
from simulation.player.runs import Run, describe_scheduled_run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.ca_records import Records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import certificate_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

#: Declares keys on these hosts of a fleet, runs what must come first, and returns the run to measure.
Scenario = Callable[[CountedFleet, list[str]], Run]
UNARCHIVED = {"archive": False}


def measure(fleet: CountedFleet, run: Run) -> Cost:
    cost = fleet.measure(run)
    assert cost.outcome.succeeded, cost.outcome.message
    return cost


def declare(fleet: CountedFleet, hosts: list[str], **options: object) -> list[dict]:
    return [fleet.add_key(host, "mail", "key_agreement", **options) for host in hosts]


def provide(fleet: CountedFleet, hosts: list[str], **options: object) -> list[dict]:
    """Declare a decryption key on each host, and provision it."""
    items = declare(fleet, hosts, **options)
    measure(fleet, Run("provision", limit=",".join(hosts)))
    return items


def provision(fleet, hosts):
    declare(fleet, hosts)
    return Run("provision")


def provision_again(fleet, hosts):
    provide(fleet, hosts)
    return Run("provision")


def provision_in_batches(fleet, hosts):
    declare(fleet, hosts)
    return Run("provision", {"keyops_serial": 1})


def provision_with_ca_host(fleet, hosts):
    declare(fleet, hosts, ca_host="ca")
    return Run("provision")


def rotate(fleet, hosts, **options):
    provide(fleet, hosts, **options)
    time.sleep(1)  # the keys' times are in whole seconds
    return Run("rotate", {"keyops_rotate_before": times.format_time(times.now())})


def rotate_in_batches(fleet, hosts):
    return Run("rotate", {**rotate(fleet, hosts).variables, "keyops_serial": 1})


def rotate_in_a_scheduled_job(fleet, hosts):
    return Run("rotate", {**rotate(fleet, hosts).variables, **describe_scheduled_run(fleet.directory / "history")})


def rotate_unarchived(fleet, hosts):
    return rotate(fleet, hosts, **UNARCHIVED)


def rotate_with_ca_host(fleet, hosts):
    return rotate(fleet, hosts, ca_host="ca")


def rotate_by_path(fleet, hosts):
    return Run("rotate", {"keyops_rotate_only": [provide(fleet, hosts)[-1]["key"]]})


def rotate_by_id(fleet, hosts):
    key = provide(fleet, hosts, **UNARCHIVED)[-1]["key"]
    return Run("rotate", {"keyops_rotate_key_ids": [key_id(Path(key))]})


def rotate_after_revocations(fleet, hosts):
    provide(fleet, hosts)
    with SqliteVault(str(fleet.vault_path)) as vault:
        key_notes.add_revocations(vault, {f"{number:064x}": "operator" for number in range(50 * len(hosts))})
    measure(fleet, Run("rotate", limit=hosts[0]))
    return Run("rotate")


def archive(fleet, hosts):
    items = provide(fleet, hosts, **UNARCHIVED)
    for item in items:
        del item["archive"]
    return Run("archive")


def deliver(fleet, hosts):
    for host, item in zip(hosts, provide(fleet, hosts), strict=True):
        export = {"dest": f"{fleet.directory}/{host}/mail.p12", "password": "a long enough password for a bundle"}
        fleet.hosts[host]["keyops_exports"] = [
            {**export, "keys": [{name: item[name] for name in ("key", "certificate")}]}
        ]
    fleet.shared["keyops_reason"] = "a test"
    return Run("deliver", check_mode=True)


def prepare(_fleet, _hosts):
    return Run("prepare")


def adopt(fleet, hosts):
    provide(fleet, hosts)
    return Run("adopt", {"keyops_adopt_dir": f"{fleet.directory}/adopted"})


#: These read no variable of a host outside the limit, except that deliver removes an archived key.
ON_HOSTS = [
    rotate_unarchived,
    provision_in_batches,
    provision,
    provision_again,
    provision_with_ca_host,
    rotate,
    rotate_in_batches,
    rotate_in_a_scheduled_job,
    rotate_with_ca_host,
    rotate_by_path,
    rotate_by_id,
    rotate_after_revocations,
    archive,
    deliver,
    prepare,
    adopt,
]


def create_fleet(directory: Path, size: int) -> CountedFleet:
    fleet = CountedFleet(directory / str(size), size)
    measure(fleet, Run("provision", limit="ca"))
    return fleet


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("scenario", ON_HOSTS)
def test_one_more_host_costs_the_same_in_a_larger_fleet(tmp_path: Path, scenario: Scenario) -> None:
    costs = []
    for size in (3, 6):  # in a larger inventory, the first archiving also indexes the hosts
        fleet = create_fleet(tmp_path, size)
        # The first third has no keys, so that a search for the first such host shows.
        costs.append(measure(fleet, scenario(fleet, fleet.names[size // 3 :])))
    small, large = costs
    assert large.reads["host0"] <= small.reads["host0"]
    assert large.reads.total() <= 2 * small.reads.total()
    assert large.vault <= 2.4 * small.vault  # the search for the end of the log takes logarithmic time


def measure_two_hosts(directory: Path, size: int, scenario: Scenario) -> tuple[Cost, set[str]]:
    """Return the cost of a run that is limited to two hosts, and the hosts outside its limit."""
    fleet = create_fleet(directory, size)
    for host in fleet.names:
        del fleet.hosts[host]["keyops_keys"]
    # Archiving indexes the hosts that are new in the inventory, once.
    for host in fleet.names[-4:]:
        fleet.hosts[host]["keyops_keys"] = []
    provide(fleet, fleet.names[-4:-2])

    hosts = fleet.names[-2:]
    cost = measure(fleet, replace(scenario(fleet, hosts), limit=",".join(hosts)))
    return cost, set(fleet.names[:-2])


@pytest.mark.full
@pytest.mark.parametrize("scenario", [scenario for scenario in ON_HOSTS if scenario is not deliver])
def test_hosts_outside_the_limit_cost_nothing(tmp_path: Path, scenario: Scenario) -> None:
    costs = []
    for size in (20, 60):
        cost, outside = measure_two_hosts(tmp_path, size, scenario)
        assert outside.isdisjoint(cost.reads)
        costs.append(cost)
    small, large = costs
    assert large.reads.total() == small.reads.total()
    assert large.vault == pytest.approx(small.vault, abs=10)  # a note is written again if its time has changed


@pytest.mark.full
def test_removing_archived_keys_reads_each_further_host_once(tmp_path: Path) -> None:
    """Any host's recovery groups may report an agent as lost."""
    small, _outside = measure_two_hosts(tmp_path, 20, deliver)
    large, _outside = measure_two_hosts(tmp_path, 60, deliver)
    assert large.reads.total() - small.reads.total() == 60 - 20
    assert large.vault == pytest.approx(small.vault, abs=10)


def test_a_copy_of_an_unarchived_key_is_found_and_mistyped_names_are_refused(tmp_path: Path) -> None:
    fleet = create_fleet(tmp_path, 3)
    first, _other, last = provide(fleet, fleet.names, **UNARCHIVED)
    for name in ("key", "certificate"):
        shutil.copyfile(first[name], last[name])
    shared_id = key_id(Path(first["key"]))

    outcome = fleet.measure(Run("rotate", {"keyops_rotate_key_ids": [shared_id]})).outcome
    messages = {failure["host"]: failure["msg"] for failure in outcome.failures}
    assert messages.keys() == {"host0", "host2"}
    assert "on host2" in messages["host0"] and "on host0" in messages["host2"]
    assert key_id(Path(first["key"])) == key_id(Path(last["key"])) == shared_id

    for variable, value in {"keyops_rotate_key_ids": "0" * 64, "keyops_rotate_only": f"{last['key']}x"}.items():
        assert f"{variable}: " in fleet.measure(Run("rotate", {variable: [value]})).outcome.message


@pytest.mark.full
@pytest.mark.parametrize(
    ("variable", "mistyped"), [("keyops_rotate_only", "/x.key"), ("keyops_rotate_key_ids", "0" * 64)]
)
def test_refusing_a_mistyped_name_has_linear_cost(tmp_path: Path, variable: str, mistyped: str) -> None:
    costs = []
    for size in (3, 6):
        fleet = create_fleet(tmp_path, size)
        provide(fleet, fleet.names)
        cost = fleet.measure(Run("rotate", {variable: [mistyped]}))
        refused = {failure["host"] for failure in cost.outcome.failures if mistyped in failure["msg"]}
        assert refused == {"ca", *fleet.names}
        costs.append(cost)
    small, large = costs
    assert large.reads["host1"] <= small.reads["host1"]
    assert large.reads.total() <= 2 * small.reads.total()


@pytest.mark.full
def test_the_next_run_compares_a_new_revocation_with_the_records(tmp_path: Path) -> None:
    fleet = create_fleet(tmp_path, 2)
    run = rotate_after_revocations(fleet, fleet.names)
    with SqliteVault(str(fleet.vault_path)) as vault:
        key_notes.add_revocations(vault, {"f" * 64: "operator"})
        digest = certificate_standing.compute_revocations_digest(vault)
    records = Records(None, fleet.root["certificate"], key_id(Path(fleet.root["key"])))
    assert records.has_new_notes(digest)
    measure(fleet, run)
    assert not records.has_new_notes(digest)


def status(fleet, hosts):
    provide(fleet, hosts)
    return Run("status")


def audit(fleet, hosts):
    provide(fleet, hosts)
    return Run("audit", {"keyops_audit_fail_at": "never"})


def audit_and_fix(fleet, hosts):
    for item in provide(fleet, hosts):
        Path(item["key"]).chmod(0o644)
    return Run("audit", {"keyops_audit_fail_at": "never", "keyops_audit_fix": True})


def compromise(fleet, hosts):
    stolen = provide(fleet, hosts)[-1]["certificate"]
    return Run("compromise", {"keyops_compromised_certificate": stolen, "keyops_reason": "a test"}, check_mode=True)


def retire_host(fleet, hosts):
    provide(fleet, hosts)
    fleet.prove_once()
    return Run("retire_host", {"keyops_host": hosts[-1], "keyops_reason": "a test"})


def check_vault(_fleet, _hosts):
    return Run("check_vault")


@pytest.mark.full
@pytest.mark.parametrize("scenario", [status, audit, audit_and_fix, compromise, retire_host, check_vault])
def test_a_playbook_for_the_whole_vault_has_linear_cost(tmp_path: Path, scenario: Scenario) -> None:
    costs = []
    for size in (4, 8):
        fleet = create_fleet(tmp_path, size)
        costs.append(measure(fleet, scenario(fleet, fleet.names[size // 2 :])))
    small, large = costs
    assert large.reads["host1"] == small.reads["host1"]
    assert large.reads.total() <= 2 * small.reads.total()
    assert large.vault <= 2.4 * small.vault


@pytest.mark.full
@pytest.mark.parametrize("is_gone", [False, True])
def test_retiring_one_more_host_reads_no_more_variables_in_a_larger_fleet(tmp_path: Path, is_gone: bool) -> None:
    """The vault's work is not compared, because the tasks of each retiring host read every host's notes."""
    costs = []
    for size in (3, 6):
        fleet = create_fleet(tmp_path, size)
        hosts = fleet.names[size // 3 :]
        variables = {**retire_host(fleet, hosts).variables, "keyops_host": hosts, "keyops_host_is_gone": is_gone}
        costs.append(measure(fleet, Run("retire_host", variables)))
    small, large = costs
    assert large.reads[fleet.names[-1]] <= small.reads["host2"]
    assert large.reads.total() <= 2 * small.reads.total()


def test_retiring_hosts_that_left_the_inventory_has_linear_cost(tmp_path: Path) -> None:
    costs = []
    for size in (2, 6):
        fleet = create_fleet(tmp_path, size)
        for host in fleet.names:
            fleet.shared["keyops_issuer"] = fleet.add_key(host, "web", "signature")["issuer"]
        provide(fleet, fleet.names)
        for host in fleet.names:
            del fleet.hosts[host]
        fleet.prove_once()
        variables = {"keyops_host": fleet.names, "keyops_host_is_gone": True, "keyops_reason": "a test"}
        costs.append(measure(fleet, Run("retire_host", variables)))
        with SqliteVault(str(fleet.vault_path)) as vault:
            assert len(certificate_standing.list_noted_as_revoked(vault)) == 2 * size
    small, large = costs
    assert large.vault <= 3 * small.vault


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("scenario", [status, audit])
def test_a_host_outside_the_limit_is_read_once(tmp_path: Path, scenario: Scenario) -> None:
    fleet = create_fleet(tmp_path, 6)
    vault = fleet.shared.pop("keyops_vault")  # so that the controller has to find it in the inventory
    for variables in fleet.hosts.values():
        variables["keyops_vault"] = vault
    cost = measure(fleet, replace(scenario(fleet, ["host0"]), limit="host0,localhost"))
    assert [cost.reads[host] for host in fleet.names[1:]] == [1] * 5


@pytest.mark.full
def test_compromise_reads_a_host_outside_the_limit_a_few_times(tmp_path: Path) -> None:
    fleet = create_fleet(tmp_path, 6)
    run = compromise(fleet, fleet.names)
    cost = measure(fleet, replace(run, limit=f"{fleet.names[-1]},localhost"))
    assert "host1" in cost.outcome.screen  # it has not been searched
    # For its settings, for the host of a CA, and for other CAs that may have certified the key.
    assert [cost.reads[host] for host in fleet.names[1:-1]] == [3] * 4  # host0 stands for their issuers


@pytest.mark.full
def test_the_reads_of_an_audited_host_are_limited(tmp_path: Path) -> None:
    fleet = create_fleet(tmp_path, 2)
    assert measure(fleet, audit(fleet, fleet.names)).reads["host1"] <= 11


@pytest.mark.full
def test_agents_reads_each_host_once(tmp_path: Path) -> None:
    fleet = create_fleet(tmp_path, 4)
    provide(fleet, fleet.names[-1:])
    cost = fleet.measure(Run("agents", check_mode=True))
    assert "A real run would wait for agent-1, agent-2" in cost.outcome.message
    assert [cost.reads[host] for host in fleet.names] == [1] * 4
