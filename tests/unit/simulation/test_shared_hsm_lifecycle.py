# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts that declare one key on one SoftHSM2 token, through the real playbooks. The token's files are read directly."""

from __future__ import annotations

import itertools
import os
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from simulation import pki
from simulation.faults import Fault
from simulation.hosts import SERVED_TOKEN_KEYS, TOKEN_CA_KEY, TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY
from simulation.player import playbooks
from simulation.player.runs import Run, describe_scheduled_run
from simulation.tokens import Token

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens import rotation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_runner import ModuleRunner

pytestmark = pytest.mark.needs("softhsm2")
BOTH_KEYS = pytest.mark.parametrize("name", SERVED_TOKEN_KEYS)


class Cluster:
    """Hosts with one token, which each declare the key ``name``."""

    def __init__(self, simulation, name=TOKEN_TLS_KEY, size=2):
        self.world = simulation.world
        self.world.office.add_wrapping_keys()
        self.name = name
        self.hosts = []
        for _count in range(size):
            self.add_host()

    def add_host(self):
        host = self.world.add_host()
        host.add_token()
        if self.hosts:
            host.token = self.hosts[0].token
        host.add_item(self.name)["shared_hsm"] = "cluster"
        self.hosts.append(host)
        return host

    def set_options(self, **options):
        for host in self.hosts:
            host.items[self.name].update(options)

    def play(self, playbook, limit=None, check_mode=False, fault=None, **variables):
        self.world.clock.advance(minutes=1)
        run = Run(playbook, variables, limit, check_mode)
        with mock.patch.dict(os.environ, self.world.build_environment()):
            if fault:
                return fault.play(playbooks.play, self.world, run)
            outcome = playbooks.play(self.world.build_site(), run)
        if outcome.succeeded and not check_mode:
            self.world.prove_once()
        return outcome

    def run(self, playbook, limit=None, **variables):
        outcome = self.play(playbook, limit, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def provision(self, limit=None):
        self.run("provision", limit)
        for host in self.hosts:
            host.configure_services()
        return self.read_keys()[self.name]

    def read_keys(self):
        """Return the IDs of the token's private keys by label."""
        keys = [found for found in self.hosts[0].token.read_objects() if found.private_key]
        ids = {key.label: pki.compute_key_id(key.private_key.public_key()) for key in keys}
        assert len(ids) == len(keys)
        return ids

    def read_served(self, host):
        return read_key_id(host.manager.get_served_path(self.name))

    def count_days_left(self, host):
        """Return for how many days the certificate that a host's service presents is still valid."""
        certificate = x509.load_pem_x509_certificate(host.manager.get_served_path(self.name).read_bytes())
        return (certificate.not_valid_after_utc - self.world.clock.now()).days

    def assert_replaced(self, old_id):
        """Check that all hosts serve one new key, and that only a decryption key is kept."""
        keys = self.read_keys()
        new_id = keys.pop(self.name)
        assert new_id != old_id
        assert keys == ({f"{self.name}.{old_id[:16]}": old_id} if self.name == TOKEN_DECRYPTION_KEY else {})
        for host in self.hosts:
            assert self.read_served(host) == read_key_id(host.items[self.name]["certificate"]) == new_id
            assert not list(host.keys_dir.glob("*.next"))
            assert not [*host.disk.glob("state/rotations/*"), *host.disk.glob("state/agreed/*")]


def read_key_id(path):
    return pki.compute_key_id(x509.load_pem_x509_certificate(Path(path).read_bytes()).public_key())


def start(simulation, name=TOKEN_TLS_KEY, days=0):
    cluster = Cluster(simulation, name)
    key_id = cluster.provision()
    simulation.world.clock.advance(days=days)
    return cluster, key_id


@BOTH_KEYS
def test_hosts_get_one_key_and_replace_it_together(simulation, name):
    cluster, key_id = start(simulation, name, days=61)
    assert cluster.read_keys() == {name: key_id}
    assert [cluster.read_served(host) for host in cluster.hosts] == [key_id, key_id]
    assert cluster.run("rotate", check_mode=True).changed

    outcome = cluster.run("rotate")

    cluster.assert_replaced(key_id)
    assert outcome.screen.count(": rotated") == 2
    for playbook in ("rotate", "provision"):
        assert not cluster.run(playbook).changed
    assert "is stored in 2 locations" not in cluster.run("audit").output


def test_a_shared_key_waits_for_the_renewal_of_its_intermediate(simulation):
    simulation.world.add_mesh()
    cluster = Cluster(simulation)
    cluster.set_options(issuer=simulation.world.mesh.intermediate.build_issuer(days=90))
    key_id = cluster.provision()
    simulation.world.clock.advance(days=490)  # the intermediate has 10 days left

    cluster.run("apply")

    cluster.assert_replaced(key_id)
    assert [cluster.count_days_left(host) for host in cluster.hosts] == [89, 89]


@BOTH_KEYS
def test_a_service_that_was_notified_before_another_host_switched_is_notified_again(simulation, name):
    cluster, key_id = start(simulation, name, days=61)
    # The first pass notifies the service, because its chain has changed.
    certificate = Path(cluster.hosts[1].items[name]["certificate"])
    certificate.write_text(certificate.read_text() * 2)

    cluster.run("rotate")

    cluster.assert_replaced(key_id)


def test_switch_waits_for_a_host_outside_the_run_and_the_certificate_is_renewed(simulation):
    cluster, key_id = start(simulation, days=61)
    cluster.run("rotate", "host2")  # even a host that was ready in an earlier run must take part
    assert "waits for host2 (outside" in cluster.run("rotate", "host1").screen

    assert cluster.read_keys()[cluster.name] == cluster.read_served(cluster.hosts[0]) == key_id
    assert cluster.count_days_left(cluster.hosts[0]) > 80


@pytest.mark.full
@pytest.mark.parametrize(("is_ca_on_controller", "last_days"), [(True, 1), (False, 85), (True, 100)])
@BOTH_KEYS
def test_certificates_stay_valid_until_an_absent_host_returns(simulation, name, is_ca_on_controller, last_days):
    simulation.world.is_ca_on_controller = is_ca_on_controller
    cluster = Cluster(simulation, name, size=3)
    cluster.set_options(certificate_on_token=True)
    key_id = cluster.provision()
    for days in (61, 95):
        simulation.world.clock.advance(days=days)
        assert "in use would be renewed" in cluster.run("rotate", "host1,host2", check_mode=True).screen
        assert "in use was renewed" in cluster.run("rotate", "host1,host2").screen
        for host in cluster.hosts[:2]:
            assert cluster.read_served(host) == key_id
            assert cluster.count_days_left(host) > 80
    assert not cluster.run("rotate", "host1,host2").changed

    simulation.world.clock.advance(days=last_days)
    successor_id = cluster.read_keys()[f"{name}.next"]
    cluster.run("rotate")
    for host in cluster.hosts:
        assert cluster.read_served(host) == successor_id
        assert cluster.count_days_left(host) > 80


@pytest.mark.full
def test_waiting_switch_fails_for_an_overdue_key_after_renewing_its_certificate(simulation):
    cluster, key_id = start(simulation, days=85)
    policy = {"usages": {"authentication": {"originator_usage_period": "60d"}}}

    for check_mode in (True, False):
        outcome = cluster.play("rotate", "host1", check_mode, keyops_policy=policy)
        assert "It is overdue: its usage period" in outcome.message
    assert cluster.read_served(cluster.hosts[0]) == key_id
    assert cluster.count_days_left(cluster.hosts[0]) > 80


@pytest.mark.full
@pytest.mark.parametrize("fault", [("outage", "services"), *(("kill", step) for step in range(3, 20, 4))], ids=str)
def test_interrupted_renewal_during_a_waiting_switch_is_completed(simulation, fault):
    cluster, key_id = start(simulation, days=30)
    cluster.run("rotate", "host1", keyops_rotate_key_ids=[key_id])
    simulation.world.clock.advance(days=35)
    assert not cluster.play("rotate", "host1", fault=Fault(*fault)).succeeded

    cluster.run("rotate", "host1")
    assert cluster.count_days_left(cluster.hosts[0]) > 80
    cluster.run("rotate")
    cluster.assert_replaced(key_id)


def test_no_host_switches_while_the_certificate_of_one_is_refused(simulation):
    simulation.world.add_mesh()
    cluster, key_id = start(simulation, days=61)
    host = cluster.hosts[1]
    item = host.items[cluster.name]
    host.variables["keyops_trusted_roots"] = [simulation.world.authority.root.public_bytes(pki.PEM).decode()]
    item["issuer"] = simulation.world.mesh.intermediate.build_issuer(days=90)
    certificate = Path(item["certificate"]).read_bytes()

    outcome = cluster.play("rotate")

    assert not outcome.succeeded and "(certificate-outside-trusted-roots)" in outcome.message
    assert cluster.read_keys()[cluster.name] == key_id
    assert [cluster.read_served(host) for host in cluster.hosts] == [key_id, key_id]
    assert Path(item["certificate"]).read_bytes() == certificate
    assert cluster.count_days_left(cluster.hosts[0]) > 80

    del item["issuer"]
    cluster.run("rotate")
    cluster.assert_replaced(key_id)


@pytest.mark.full
def test_switch_waits_for_a_host_that_is_not_ready(simulation):
    cluster, key_id = start(simulation, days=61)
    item = cluster.hosts[1].items[cluster.name]
    item["issuer"] = False

    assert "waits for host2 (not ready" in cluster.run("rotate").screen
    assert cluster.read_keys()[cluster.name] == key_id
    for check_mode in (True, False):
        outcome = cluster.run("rotate", check_mode=check_mode)
        assert not outcome.changed and "NOT rotated (it waits for host2)" in outcome.screen

    del item["issuer"]
    cluster.run("rotate")
    cluster.assert_replaced(key_id)


@pytest.mark.full
def test_host_that_is_not_due_joins_and_a_remote_ca_certifies(simulation):
    simulation.world.is_ca_on_controller = False
    cluster = Cluster(simulation)
    cluster.provision("host2,ca1")
    simulation.world.clock.advance(days=30)
    key_id = cluster.provision()
    simulation.world.clock.advance(days=31)

    cluster.run("rotate")
    cluster.assert_replaced(key_id)


def test_undeclared_host_keeps_the_guard(simulation):
    cluster = Cluster(simulation)
    cluster.hosts[1].items[cluster.name]["shared_hsm"] = "another"
    key_id = cluster.provision()

    outcome = cluster.play("rotate", keyops_rotate_key_ids=[key_id])
    assert "in use on host2" in outcome.message and "the same shared_hsm" in outcome.message
    assert "(shared_hsm is 'cluster' here, but 'another' on host2)" in outcome.message
    assert cluster.read_keys() == {cluster.name: key_id}


@pytest.mark.full
def test_host_that_stops_sharing_during_a_rotation_keeps_the_guard(simulation):
    cluster, key_id = start(simulation, days=61)
    cluster.run("rotate", "host1")
    del cluster.hosts[1].items[cluster.name]["shared_hsm"]

    assert "the same shared_hsm" in cluster.play("rotate", "host1").message
    assert cluster.read_keys()[cluster.name] == key_id


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_reachable", [True, False])
@BOTH_KEYS
def test_compromise_does_not_wait_and_lists_every_host(simulation, name, is_reachable):
    cluster, key_id = start(simulation, name)
    stolen = {"keyops_compromised_keys": [key_id], "keyops_reason": "stolen"}
    if not is_reachable:
        cluster.hosts[1].is_reachable = False
        assert not cluster.play("compromise", **stolen).succeeded
        assert cluster.read_keys()[name] != key_id
        cluster.hosts[1].is_reachable = True

    cluster.run("compromise", **stolen)

    ((label, new_id),) = cluster.read_keys().items()
    assert label == name and [cluster.read_served(host) for host in cluster.hosts] == [new_id, new_id]
    (report,) = simulation.world.desk.glob("compromise-*.txt")
    replaced = report.read_text().partition("Replaced")[2]
    assert "host1:pkcs11:" in replaced and "host2:pkcs11:" in replaced
    for playbook in ("provision", "audit", "status"):
        cluster.run(playbook)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("how", ["absent", "retire_host"])
@BOTH_KEYS
def test_only_the_last_user_destroys_the_key(simulation, name, how):
    cluster, key_id = start(simulation, name)
    for host in cluster.hosts:
        assert cluster.read_keys() == {name: key_id}
        if how == "absent":
            host.items[name]["state"] = "absent"
            cluster.run("provision")
        else:
            cluster.run("retire_host", keyops_host=host.name, keyops_reason="old")
    assert cluster.hosts[0].token.read_objects() == []


@pytest.mark.full
def test_a_second_switch_is_left_to_the_next_run(simulation):
    cluster, key_id = start(simulation, TOKEN_TLS_KEY)
    cluster.run("rotate", "host2", keyops_rotate_key_ids=[key_id])
    simulation.world.clock.advance(minutes=5)
    before = f"{simulation.world.clock.now():%Y-%m-%dT%H:%M:%SZ}"

    outcome = cluster.run("rotate", keyops_rotate_before=before)
    successor_id = cluster.read_keys()[f"{cluster.name}.next"]
    cluster.run("rotate", keyops_rotate_before=before)

    assert outcome.screen.count("switches a shared key only once") >= 2
    assert "not ready" not in outcome.screen
    assert cluster.read_keys() == {cluster.name: successor_id}


def test_a_mistyped_vault_does_not_make_a_host_the_last_user(simulation):
    cluster, key_id = start(simulation, TOKEN_TLS_KEY)
    cluster.hosts[0].items[cluster.name]["state"] = "absent"

    outcome = cluster.run(
        "provision", "host1", keyops_vault={"path": str(simulation.world.mistyped_vault_path), "create": True}
    )

    assert cluster.read_keys() == {cluster.name: key_id}
    assert "also in use on host2" in outcome.screen


@pytest.mark.full(except_first=1)
@BOTH_KEYS
def test_host_that_has_not_followed_yet_keeps_the_new_key(simulation, name):
    cluster, key_id = start(simulation, name)
    cluster.play("compromise", "localhost,host1", keyops_compromised_keys=[key_id], keyops_reason="stolen")
    keys = cluster.read_keys()
    assert keys[cluster.name] != key_id

    cluster.hosts[0].items[cluster.name]["state"] = "absent"
    cluster.run("provision", "host1")
    assert cluster.read_keys() == keys

    cluster.run("provision", "host2")
    assert cluster.read_served(cluster.hosts[1]) == keys[name]


@pytest.mark.full
def test_stolen_predecessor_is_removed_once_and_lost_for_no_host(simulation):
    cluster, key_id = start(simulation, TOKEN_DECRYPTION_KEY, days=61)
    cluster.run("rotate")

    cluster.run("compromise", keyops_compromised_keys=[key_id], keyops_reason="stolen")
    assert list(cluster.read_keys()) == [cluster.name]
    for playbook in ("provision", "rotate", "audit", "status"):
        assert "lost" not in cluster.run(playbook).screen.lower()


@pytest.mark.full
@BOTH_KEYS
def test_remaining_host_finishes_the_rotation_of_a_retired_one(simulation, name):
    cluster, key_id = start(simulation, name, days=61)
    for limit in ("host1", "host2"):
        cluster.run("rotate", limit)
    successor = cluster.read_keys()[f"{name}.next"]
    cluster.run("retire_host", keyops_host="host1", keyops_reason="old")
    simulation.world.hosts.remove(cluster.hosts.pop(0))

    cluster.run("rotate")
    cluster.assert_replaced(key_id)
    assert cluster.read_keys()[name] == successor


@pytest.mark.full
def test_retention_removes_the_old_key_with_its_last_user(simulation):
    cluster, key_id = start(simulation, TOKEN_DECRYPTION_KEY, days=61)
    cluster.run("rotate")
    cluster.add_host()
    cluster.provision()
    cluster.assert_replaced(key_id)

    cluster.run("rotate", keyops_rotate_keep="0d")
    assert list(cluster.read_keys()) == [cluster.name]
    for playbook in ("provision", "audit", "status"):
        cluster.run(playbook)


@pytest.mark.full
def test_key_that_becomes_shared_gives_its_csr_to_the_new_host(simulation):
    cluster = Cluster(simulation, TOKEN_DECRYPTION_KEY, size=1)
    del cluster.hosts[0].items[cluster.name]["shared_hsm"]
    key_id = cluster.provision()
    cluster.add_host()
    cluster.set_options(shared_hsm="cluster")

    cluster.provision()
    assert len({(host.keys_dir / f"{cluster.name}.csr").read_bytes() for host in cluster.hosts}) == 1
    assert cluster.read_served(cluster.hosts[1]) == key_id


def test_a_scheduled_job_switches_the_sharers_in_their_batch(simulation, tmp_path):
    cluster, key_id = start(simulation, days=61)
    assert cluster.play("rotate", **describe_scheduled_run(tmp_path / "history.json")).succeeded
    cluster.assert_replaced(key_id)


@pytest.mark.full
@BOTH_KEYS
def test_apply_switches_the_sharers_after_the_last_batch(simulation, name):
    cluster, key_id = start(simulation, name, days=61)

    outcome = cluster.run("apply", keyops_serial=1)

    cluster.assert_replaced(key_id)
    assert outcome.screen.count(": rotated") == 2
    assert not cluster.run("apply", keyops_serial=1).changed


@pytest.mark.full
def test_strategy_without_lockstep_is_refused_before_anything_is_generated(simulation, monkeypatch):
    cluster, key_id = start(simulation, days=61)
    monkeypatch.setattr(ModuleRunner, "_is_in_lockstep", lambda _self: False)
    assert "keyops_serial=100%" in cluster.play("rotate").message
    assert cluster.read_keys() == {cluster.name: key_id}


@pytest.mark.full
def test_old_signing_key_that_can_be_relabelled_stays_until_all_services_have_the_new_one(simulation, monkeypatch):
    cluster = Cluster(simulation)
    cluster.set_options(sealed=False)
    key_id = cluster.provision()
    cluster.set_options(sealed=True)
    monkeypatch.setattr(rotation, "_only_signs", lambda key: bool(key.attributes.get("sign")))  # as on a card
    cluster.hosts[1].set_service_fault("envoy", "fails")

    assert not cluster.play("rotate", keyops_rotate_key_ids=[key_id]).succeeded
    assert cluster.read_served(cluster.hosts[0]) != key_id
    assert key_id in cluster.read_keys().values()

    cluster.hosts[1].set_service_fault("envoy", "")
    cluster.run("rotate")
    cluster.assert_replaced(key_id)


@pytest.mark.full
@BOTH_KEYS
def test_hosts_with_names_of_their_own_get_their_certificates(simulation, name):
    cluster = Cluster(simulation, name)
    cluster.set_options(certificate_on_token=True)
    for host in cluster.hosts:
        host.items[name]["request"]["subject"] = f"CN={host.name}.example.com"
    key_id = cluster.provision()

    cluster.run("rotate", keyops_rotate_key_ids=[key_id])

    cluster.assert_replaced(key_id)
    for host in cluster.hosts:
        certificate = x509.load_pem_x509_certificate(Path(host.items[name]["certificate"]).read_bytes())
        assert certificate.subject.rfc4514_string() == f"CN={host.name}.example.com"
    on_token = [found.label for found in cluster.hosts[0].token.read_objects() if found.kind == "certificate"]
    assert on_token.count(name) == 1
    cluster.run("provision")  # a host may add the certificate that another has put on the token to its archive
    assert not cluster.run("provision").changed


def move_to_empty_token(host):
    """Give a host another token with the same label, and return its former one."""
    former = host.token
    host.token = Token(host.directory.with_suffix(".other"), former.label)
    return former


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("is_new", [False, True])
def test_host_that_does_not_find_the_shared_key_generates_none(simulation, is_new):
    cluster, key_id = start(simulation)
    host = cluster.add_host() if is_new else cluster.hosts[1]
    hsm = move_to_empty_token(host)

    for check_mode in (True, False):
        assert f"host1 has the key {key_id[:16]}" in cluster.play("provision", check_mode=check_mode).message
    assert host.token.read_objects() == []

    host.token = hsm
    cluster.run("retire_host", keyops_host="host1", keyops_reason="old")
    cluster.run("provision", host.name)
    assert read_key_id(host.items[cluster.name]["certificate"]) == key_id


def test_host_with_another_key_is_refused(simulation):
    cluster, key_id = start(simulation)
    host = cluster.add_host()
    move_to_empty_token(host)
    host.items[cluster.name]["shared_hsm"] = "another"
    cluster.run("provision")
    host.items[cluster.name]["shared_hsm"] = "cluster"

    for playbook in ("provision", "rotate"):
        message = cluster.play(playbook, host.name).message
        assert f"host1 has the key {key_id[:16]}" in message and "has another key" in message


@BOTH_KEYS
def test_deleted_banned_key_is_not_lost_and_gets_one_new_key(simulation, name):
    cluster, key_id = start(simulation, name)
    first, second = cluster.hosts
    first.token.replace()
    theft = {"keyops_compromised_keys": [key_id], "keyops_reason": "stolen"}
    bystander = simulation.world.add_host()
    assert "were not searched" in cluster.play("compromise", **theft, keyops_hosts=bystander.name).message
    cluster.run("provision", first.name)
    new_id = cluster.read_keys()[name]

    hsm = move_to_empty_token(second)
    assert f"host1 has the key {new_id[:16]}" in cluster.play("provision", second.name).message
    assert second.token.read_objects() == []

    second.token = hsm
    cluster.run("provision")
    assert cluster.read_keys() == {name: new_id}
    assert read_key_id(second.items[name]["certificate"]) == new_id


@pytest.mark.full
def test_replaced_hsm_gets_one_new_key_on_request(simulation):
    cluster, key_id = start(simulation)
    cluster.hosts[0].token.replace()
    assert "lost: replace" in cluster.play("provision").message
    assert cluster.read_keys() == {}

    cluster.set_options(lost="replace")
    cluster.run("provision", "host1")
    cluster.set_options(lost="fail")
    cluster.provision()
    cluster.assert_replaced(key_id)


def test_former_user_that_still_declares_the_key_keeps_it(simulation):
    cluster, key_id = start(simulation)
    move_to_empty_token(cluster.hosts[1])
    cluster.set_options(lost="replace")
    cluster.hosts[1].configure_services()
    cluster.play("provision", "host2")
    assert read_key_id(cluster.hosts[1].items[cluster.name]["certificate"]) != key_id

    cluster.run("retire_host", keyops_host="host1", keyops_reason="old")
    assert cluster.read_keys() == {cluster.name: key_id}


def retire(cluster, host):
    """Retire a host after a preview, which must announce removals only if they happen. Return the report."""
    keys = cluster.read_keys()
    preview = cluster.run("retire_host", check_mode=True, keyops_host=host.name, keyops_reason="old")
    outcome = cluster.run("retire_host", keyops_host=host.name, keyops_reason="old")
    assert ("Would be removed" in preview.screen) == (cluster.read_keys() != keys)
    cluster.world.hosts.remove(host)
    return outcome.screen


def join_after_rotation(simulation):
    """Rotate the decryption key of one host, and declare a second host 20 days later. Return the old key's ID too."""
    cluster = Cluster(simulation, TOKEN_DECRYPTION_KEY, size=1)
    key_id = cluster.provision()
    simulation.world.clock.advance(days=10)
    cluster.run("rotate", keyops_rotate_key_ids=[key_id])
    simulation.world.clock.advance(days=20)
    cluster.add_host()
    return cluster, key_id


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("name", [TOKEN_CA_KEY, *SERVED_TOKEN_KEYS])
def test_host_that_is_not_provisioned_keeps_the_key(simulation, name):
    cluster = Cluster(simulation, name, size=1)
    key_id = cluster.provision()
    new = cluster.add_host()
    cluster.set_options(destroy_unarchived=True)

    report = retire(cluster, cluster.hosts[0])
    assert "also in use on host2" in report and "Revoked:" not in report
    assert cluster.provision() == key_id

    retire(cluster, new)
    assert cluster.read_keys() == {}


@pytest.mark.full
def test_label_on_another_hsm_keeps_no_key(simulation):
    cluster = Cluster(simulation, TOKEN_CA_KEY, size=1)
    cluster.provision()
    cluster.set_options(destroy_unarchived=True)
    cluster.add_host().items[cluster.name]["shared_hsm"] = "another"

    retire(cluster, cluster.hosts[0])
    assert cluster.read_keys() == {}


@pytest.mark.full
def test_host_that_is_not_provisioned_keeps_predecessor_and_successor(simulation):
    cluster, _key_id = join_after_rotation(simulation)
    item = cluster.hosts[0].items[cluster.name]
    cluster.run("rotate", "host1", keyops_rotate_keep="0d")
    item["issuer"] = False
    cluster.run("rotate", "host1", keyops_rotate_key_ids=[cluster.read_keys()[cluster.name]])

    report = retire(cluster, cluster.hosts[0])
    assert len(cluster.read_keys()) == report.count("stays on the token") == 3


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("end", ["retention", "compromise", "retire_host", "new agents"])
def test_late_host_inherits_the_old_key(simulation, end):
    cluster, key_id = join_after_rotation(simulation)
    cluster.provision()
    retire(cluster, cluster.hosts[0])
    assert not cluster.run("rotate", keyops_rotate_keep="21d").changed
    assert key_id in cluster.read_keys().values()

    if end == "new agents":
        for agent in simulation.world.office.members[:2]:
            simulation.world.office.replace(agent)
        simulation.world.office.add_wrapping_keys()
        assert "cannot recover it" in cluster.run("rotate", keyops_rotate_keep="19d").screen
        cluster.run("archive")
    if end == "compromise":
        cluster.run("compromise", keyops_compromised_keys=[key_id], keyops_reason="stolen")
    elif end == "retire_host":
        retire(cluster, cluster.hosts[1])
    else:
        assert cluster.run("rotate", check_mode=True, keyops_rotate_keep="19d").changed
        cluster.run("rotate", keyops_rotate_keep="19d")
    assert list(cluster.read_keys()) == ([] if end == "retire_host" else [cluster.name])


@pytest.mark.full
def test_old_key_stays_until_the_late_host_agrees(simulation):
    cluster, key_id = join_after_rotation(simulation)
    cluster.provision()
    cluster.hosts[1].items[cluster.name]["old_keys"] = "keep"
    for check_mode in (True, False):
        assert not cluster.run("rotate", check_mode=check_mode, keyops_rotate_keep="0d").changed
    assert key_id in cluster.read_keys().values()

    del cluster.hosts[1].items[cluster.name]["old_keys"]
    assert not cluster.run("provision").changed
    for check_mode in (True, False):
        assert cluster.run("rotate", check_mode=check_mode, keyops_rotate_keep="0d").changed
    assert list(cluster.read_keys()) == [cluster.name]
    for playbook in ("provision", "audit", "status"):
        assert "lost" not in cluster.run(playbook).screen.lower()


@pytest.mark.full
def test_old_key_is_removed_once_all_hosts_declare_it_absent(simulation):
    cluster, key_id = join_after_rotation(simulation)
    cluster.provision()
    for host in cluster.hosts:
        assert key_id in cluster.read_keys().values()
        item = host.items[cluster.name]
        location = KeyLocation.parse(item["key"]).locate_predecessor(key_id)
        host.items["old"] = {"key": location, "pin": item["pin"], "usage": item["usage"], "state": "absent"}
        cluster.run("provision")
    assert list(cluster.read_keys()) == [cluster.name]


@pytest.mark.full
def test_audit_of_a_late_host_knows_that_the_old_key_is_replaced(simulation):
    cluster, _key_id = join_after_rotation(simulation)
    cluster.provision()
    retire(cluster, cluster.hosts[0])

    cluster.run("audit")
    (path,) = simulation.world.directory.rglob("cbom.json")
    assert '"deactivated"' in path.read_text()


def test_option_requires_a_vault(simulation):
    cluster = Cluster(simulation, size=1)
    site = simulation.world.build_site()
    del site.shared["keyops_vault"]
    site.shared["keyops_recovery_groups"] = []
    with mock.patch.dict(os.environ, simulation.world.build_environment()):
        for playbook in ("provision", "rotate"):
            assert "shared_hsm: it requires a vault" in playbooks.play(site, Run(playbook)).message
    assert cluster.read_keys() == {}


@pytest.mark.full
@BOTH_KEYS
def test_next_run_completes_a_rotation_that_was_killed_at_any_write_to_the_token(simulation, name):
    cluster, key_id = start(simulation, name)
    for step in itertools.count(1):
        variables = {"keyops_rotate_key_ids": [key_id], "keyops_rotate_keep": "0d"}
        was_killed = cluster.play("rotate", fault=Fault("token_kill", step), **variables).was_killed
        simulation.world.hosts.reverse()  # now and then, the other host finds what the killed one has left
        cluster.run("rotate", **variables)

        ((label, new_id),) = cluster.read_keys().items()
        assert label == name and new_id != key_id, step
        assert [cluster.read_served(host) for host in cluster.hosts] == [new_id, new_id], step
        key_id = new_id
        if not was_killed:
            break
    assert step > 1


@pytest.mark.parametrize("hsm", ["another", "cluster"])
def test_compromised_host_has_the_key_of_another_only_if_both_declare_it(simulation, hsm):
    cluster = Cluster(simulation)
    cluster.hosts[1].items[cluster.name]["shared_hsm"] = hsm
    key_id = cluster.provision()
    stolen = {"keyops_compromised_host": "host2", "keyops_reason": "stolen"}

    is_shared = hsm == "cluster"
    assert ("NOT banned" not in cluster.play("compromise", check_mode=not is_shared, **stolen).screen) == is_shared
    if is_shared:
        keys = cluster.read_keys()
        assert cluster.read_served(cluster.hosts[0]) == keys[cluster.name] != key_id
        cluster.run("compromise", keyops_rebuilt=True, **stolen)
        assert cluster.read_keys() == keys


@pytest.mark.parametrize("is_kept", [True, False])
def test_compromise_names_the_old_key_that_a_late_sharer_could_use(simulation, is_kept):
    cluster = Cluster(simulation, size=1)
    options = {"old_keys": "keep", "sealed": False} if is_kept else {}
    cluster.set_options(**options)
    old_id = cluster.provision()
    cluster.run("rotate", keyops_rotate_key_ids=[old_id])
    cluster.add_host()
    cluster.set_options(**options)
    stolen = {"keyops_compromised_host": "host2", "keyops_reason": "stolen"}

    screen = cluster.play("compromise", **stolen).screen
    assert (old_id in screen.partition("that host2 could use")[2]) == is_kept
    if is_kept:
        assert old_id in cluster.play("compromise", "localhost", **stolen).screen.partition("that host2 could use")[2]
        for decision in ("keyops_spared_keys", "keyops_compromised_keys"):
            screen = cluster.play("compromise", **stolen, **{decision: [old_id]}).screen
            assert "Left to do" in screen and "could use" not in screen


def test_uncertified_key_of_a_compromised_sharer_awaits_a_decision(simulation):
    cluster = Cluster(simulation)
    item = cluster.hosts[1].items[cluster.name]
    for option in set(item) - {"key", "pin", "shared_hsm"}:
        del item[option]
    item["usage"] = "authentication"
    cluster.run("provision", "host1")
    cluster.run("provision", "host2")
    key_id = cluster.read_keys()[cluster.name]
    item["shared_hsm"] = "another"  # the inventory no longer shows that both hosts share the key

    stolen = {"keyops_compromised_host": "host2", "keyops_reason": "stolen"}
    screen = cluster.play("compromise", check_mode=True, **stolen).screen
    assert key_id in screen.partition("NOT banned")[2]


@pytest.mark.full
def test_last_user_revokes_the_certificates_of_keys_that_another_host_created(simulation):
    cluster, key_id = start(simulation)
    cluster.run("rotate", keyops_rotate_key_ids=[key_id])
    cluster.hosts[0].items[cluster.name]["state"] = "absent"
    cluster.run("provision", "host1")

    screen = cluster.run("retire_host", keyops_host="host2", keyops_reason="old").screen
    assert "Revoked:" in screen and "Not revoked" not in screen


@pytest.mark.full
@BOTH_KEYS
def test_retirement_spares_the_successor_like_its_key(simulation, name):
    cluster, _key_id = start(simulation, name, days=61)
    cluster.run("rotate", "host1")

    screen = cluster.run("retire_host", keyops_host="host1", keyops_reason="old").screen
    assert screen.count("stays on the token") == 2
    assert "Other keys" not in screen and "Revoked:" not in screen


@pytest.mark.full
def test_rotate_only_selects_the_key_in_any_spelling(simulation):
    cluster = Cluster(simulation)
    item = cluster.hosts[1].items[cluster.name]
    item["key"] = item["key"].replace("object=hsm", "object=%68sm")
    assert item["key"] != cluster.hosts[0].items[cluster.name]["key"]
    key_id = cluster.provision()

    cluster.run("rotate", keyops_rotate_key_ids=[key_id], keyops_rotate_only=[item["key"]])
    cluster.assert_replaced(key_id)


@pytest.mark.full
def test_host_with_the_id_of_a_replaced_key_is_told_to_remove_it(simulation):
    cluster, key_id = start(simulation)
    cluster.run("rotate", keyops_rotate_key_ids=[key_id])
    item = cluster.hosts[1].items[cluster.name]
    uri = item["key"]
    old_id = "".join(f"%{byte:02x}" for byte in bytes.fromhex(key_id[:40]))
    item["key"] = uri.replace("object=", f"id={old_id};object=")
    assert "remove id= from the URI" in cluster.play("provision", "host2").message

    item["key"] = uri
    cluster.run("provision")


def test_host_that_leaves_during_a_rotation_gives_up_the_successor_too(simulation):
    cluster, key_id = start(simulation, TOKEN_DECRYPTION_KEY)
    assert cluster.play("rotate", fault=Fault("token_kill", 9), keyops_rotate_key_ids=[key_id]).was_killed
    cluster.hosts[0].items[cluster.name]["state"] = "absent"
    cluster.run("rotate")
    new_id = cluster.read_keys()[cluster.name]

    refused = cluster.play("rotate", keyops_rotate_key_ids=[new_id])
    assert "apply" in [remedy.get("playbook") for remedy in refused.remedies], refused.message
    cluster.run("apply")
    cluster.run("rotate", keyops_rotate_key_ids=[new_id])

    assert cluster.read_keys()[cluster.name] not in (key_id, new_id)


def test_a_slice_does_not_replace_the_key_of_a_host_in_another_slice(simulation):
    cluster = Cluster(simulation)
    key_id = cluster.provision()
    keys = cluster.read_keys()
    other = simulation.world.hosts.pop()

    outcome = cluster.play("rotate", keyops_rotate_key_ids=[key_id])

    assert not outcome.succeeded
    assert f"The inventory lacks {other.name}" in outcome.message and "job slicing" in outcome.message
    assert cluster.read_keys() == keys
