# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One run of apply makes a host match its keys, with one order for each certificate and one reload for each service."""

import json
from collections import Counter
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import NewFleet, build_issuer, verifies
from plays import problem_ends
from plays.project import list_names
from simulation import exit_table
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.action import _apply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction


@pytest.fixture(name="results")
def _results(monkeypatch):
    """By host, the latest result of the role."""
    results = {}
    run = _apply.ActionModule.run

    def record(action, tmp=None, task_vars=None):
        results[task_vars["inventory_hostname"]] = run(action, tmp, task_vars)
        return results[task_vars["inventory_hostname"]]

    monkeypatch.setattr(_apply.ActionModule, "run", record)
    return results


class Site(NewFleet):
    """web1 has a key below an intermediate on ca1."""

    def __init__(self, directory):
        super().__init__(directory, "ca1", "web1")
        self.root = self.declare("ca1", "root", "ca", "self_signed")
        self.issuing = self.declare("ca1", "issuing", "ca", build_issuer(self.root, "ca1", days=730))
        self.issuer = build_issuer(self.issuing, "ca1", days=90)
        self.www = self.declare("web1", "www", "tls_server", self.issuer)

    def apply(self, check_mode=False, **variables):
        run = Run("apply", variables, check_mode=check_mode)
        return self.play(run, keyops_vault={"path": f"{self.directory}/vault/vault.db", "create": True})

    def succeed(self, check_mode=False, **variables):
        outcome = self.apply(check_mode, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def count_orders(self):
        return len(list(self.directory.glob("[cw]*1/**/issued/*.pem")))

    def read_files(self):
        return {path: path.read_bytes() for path in self.directory.glob("[cw]*1/**/*") if path.is_file()}


@pytest.fixture(name="site")
def _site(tmp_path):
    site = Site(tmp_path)
    site.succeed()
    return site


@pytest.mark.full
def test_a_first_run_is_predicted_and_then_creates_a_chain_of_cas(tmp_path):
    site = Site(tmp_path)
    assert site.succeed(check_mode=True).changed
    assert site.read_files() == {}

    site.succeed()

    assert verifies(site.www, site.root)
    assert not site.succeed().changed


def test_an_idle_host_is_called_once(site, monkeypatch):
    calls = Counter()
    send = LifecycleAction._send_arguments

    def count(action, module, *arguments):
        if action._get_target_host() == "web1":
            calls[module.rpartition(".")[2]] += 1
        return send(action, module, *arguments)

    monkeypatch.setattr(LifecycleAction, "_send_arguments", count)
    site.succeed()
    assert calls == {"applied_keys": 1}


def test_the_result_covers_new_corrected_and_replaced_keys(site, results):
    api = site.declare("web1", "api", "tls_server", site.issuer)
    idle = site.declare("web1", "idle", "tls_server", site.issuer)
    site.succeed()
    new = site.declare("web1", "new", "tls_server", site.issuer)
    site.www["names"].append("shop.example.com")
    api.update(algorithm="ec-p384", names=["v2.example.com"])
    orders = site.count_orders()

    outcome = site.succeed()

    assert site.count_orders() - orders == 3
    assert outcome.artifacts["keyops_result"]["counts"]["changed"] == 3
    expected = [(new, True, True), (site.www, False, True), (api, True, True), (idle, False, False)]
    for item, key_changed, certificate_changed in expected:
        assert results["web1"]["by_key"][item["key"]] == {
            "key_id": key_id(Path(item["key"])),
            "certificate": item["certificate"],
            "key_changed": key_changed,
            "certificate_changed": certificate_changed,
            "changed": certificate_changed,
        }


@pytest.mark.full
def test_a_move_to_a_new_ca_is_predicted_and_made(site, results):
    second = site.declare("ca1", "second", "ca", "self_signed")
    site.www["issuer"] = build_issuer(second, "ca1", days=90)
    before = site.read_files()

    site.succeed(check_mode=True)
    assert site.read_files() == before
    predicted = results["web1"]["by_key"][site.www["key"]]
    assert predicted["key_changed"] and predicted["key_id"] is None

    site.succeed()
    assert verifies(site.www, second)


@pytest.mark.full
@pytest.mark.parametrize("ca_host", [None, "web1"], ids=["controller", "host"])
def test_a_move_to_a_new_ca_with_new_names_takes_one_order(site, ca_host):
    second = site.declare("web1", "second", "ca", "self_signed")  # it does not exist yet when web1 is planned
    site.www.update(issuer=build_issuer(second, ca_host, days=90), names=["shop.example.com"])
    orders = site.count_orders()
    old_id = key_id(Path(site.www["key"]))

    site.succeed()

    assert site.count_orders() - orders == 1
    assert key_id(Path(site.www["key"])) != old_id
    assert verifies(site.www, second)
    assert list_names(Path(site.www["certificate"])) == ["shop.example.com"]
    assert not site.succeed().changed


def test_regenerate_is_a_problem_and_replaces_no_key(site):
    before = site.read_files()
    site.www["regenerate"] = "always"
    assert not site.apply().succeeded

    problem_ends.check(
        "regenerate-ignored-by-apply",
        lambda _added: site.apply(),
        "Set regenerate: fail",
        lambda _problem: site.www.update(regenerate="fail"),
    )
    assert site.read_files() == before


@pytest.mark.full
def test_a_run_for_one_key_leaves_the_others(site):
    new = site.declare("web1", "new", "tls_server", site.issuer)
    site.www["mode"] = "0640"

    site.succeed(keyops_rotate_only=[site.www["key"]])

    assert Path(site.www["key"]).stat().st_mode & 0o777 == 0o640
    assert not Path(new["key"]).exists()


@pytest.mark.full
def test_a_refused_first_order_is_sent_and_reported_once(site):
    tasks = site.directory / "refuse.yml"
    command = {"cmd": "echo order >> orders; false", "chdir": str(site.directory)}
    tasks.write_text(json.dumps([{"name": "Refuse", "ansible.builtin.shell": command}]))
    new = site.declare("web1", "new", "tls_server", {"tasks": str(tasks)})
    site.www["algorithm"] = "ec-p384"
    old_id = key_id(Path(site.www["key"]))

    outcome = site.apply()

    assert (site.directory / "orders").read_text() == "order\n"
    assert outcome.message.count(f"No certificate for {new['key']}") == 1
    assert key_id(Path(site.www["key"])) != old_id


@pytest.mark.full
def test_a_staged_key_is_completed_by_the_next_run(site):
    shop = site.declare("web1", "shop", "tls_server", site.issuer, rotation_dir=f"{site.directory}/rotation")
    shop["key"] = shop["certificate"]
    site.unreachable.add("ca1")
    assert not site.apply().succeeded
    assert not Path(shop["key"]).exists()

    site.unreachable.clear()
    site.succeed()

    assert "BEGIN CERTIFICATE" in Path(shop["key"]).read_text()


def build_served_host(world):
    world.is_ca_on_controller = False
    exit_table.trust_root(world)
    world.add_host("api", "smtp")
    exit_table.run(world, "apply")


@pytest.fixture(name="table", scope="module")
def _table():
    with exit_table.prepare("apply", build_served_host) as table:
        yield table


def test_a_service_is_reloaded_once_for_a_name_a_replacement_and_a_ca_file(table):
    def edit_and_apply(fleet):
        host = fleet.world.hosts[0]
        corrected = fleet.get_item("host1", "api")
        corrected["request"]["subject_alt_name"] = ["DNS:v2.example.com"]
        corrected["ca_file"] = str(host.keys_dir / "roots.pem")
        replaced = fleet.get_item("host1", "smtp")
        replaced.pop("restart", None)
        replaced.update(algorithm="ec-p384", reload=corrected["reload"])
        loads = host.manager.read("nginx").loads

        fleet.succeed("apply")

        assert host.manager.read("nginx").loads == loads + 1
        assert Path(corrected["ca_file"]).exists()

    table.check([edit_and_apply], exit_table.PASSES)


@pytest.mark.full
def test_a_key_that_its_service_rejects_is_restored_and_reported_as_unchanged(table, results):
    def reject(fleet):
        item = fleet.get_item("host1", "api")
        old_id = key_id(Path(item["key"]))
        item["algorithm"] = "ec-p384"
        fleet.world.hosts[0].set_service_fault("nginx", "fails")

        assert not fleet.play("apply").succeeded

        assert key_id(Path(item["key"])) == old_id
        row = results["host1"]["by_key"][item["key"]]
        assert (row["key_id"], row["changed"]) == (old_id, False)
        fleet.world.hosts[0].set_service_fault("nginx", "")

    table.check([reject], exit_table.PASSES)


def test_an_unencrypted_file_is_first_advised_to_use_old_passphrase(site):
    site.www.update(passphrase="a long enough passphrase", regenerate="full_idempotence")

    outcome = site.apply()

    assert "It is not overwritten" in outcome.message and "Remedy: To encrypt the file" in outcome.message
    assert "idempotence" not in outcome.failures[0]["msg"]
    assert "apply ignores regenerate: full_idempotence" in outcome.screen
