# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Unattended renewal: the roles rotate and services in this process, with real keys and CA, and modelled services."""

from __future__ import annotations

import datetime
import json
import os
import shutil
import socket
import sys
from functools import partial
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import pkcs12
from faults.outside import inspect_vault, key_id
from issuers.authorities import authority, create_csr, signed_by_openssl
from plays import host_side, story
from rotation.estate import TLS, Estate
from rotation.job_place import ScheduledJob
from rotation.renewing import Roles, Service

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


class Site:
    """One host with its roles, and a CA on the controller."""

    def __init__(self, scene, name, ca):
        self.host = scene.machine(name)
        self.scene = scene
        self.estate = Estate(scene, self.host, ca)
        self.roles = Roles(self.host)
        self.issuer = {"authority": {**self.estate.issuer["authority"], "days": 24}}
        self.rejected = lambda certificate: False

    def item(self, name, **options):
        item = self.estate.item(name, **{"algorithm": "ec-p256", "verify": False, **options})
        item["request"]["subject"] = f"CN={name}"
        return item

    def _settings(self):
        return {"issuer": self.issuer, "key_owner": self.host.name, "recovery_groups": self.scene.groups()}

    def provision(self, *items, check_mode=False):
        result = self.host.run("provision", check_mode, keys=list(items), **self._settings())
        if not check_mode:
            assert self.roles.serve(list(items), self.issuer).get("errors", {}) == {}
        return result

    def rotate(self, *items, **options):
        return self.roles.rotate(list(items), **{**self._settings(), **options})

    def replace(self, *items, **options):
        return self.rotate(*items, key_ids=[read_id(item) for item in items], **options)

    def start(self, *items, name="web"):
        """Provision the keys, and start a service that serves their certificates unless ``rejected`` says no."""

        def load():
            certificates = [read_certificate(item) for item in items]
            return None if any(map(self.rejected, certificates)) else certificates

        self.roles.services[name] = service = Service(load)
        self.provision(*items)
        service.actions.clear()
        return service

    def reject_new(self, item):
        """Make the services reject every certificate with this key's subject except the present one."""
        present = read_certificate(item)
        self.rejected = lambda certificate: certificate.subject == present.subject and certificate != present

    def ban(self, item):
        controller = self.scene.machine("controller")
        controller.hosts = [self.host.name]
        controller.run("key_compromise", key_ids=[read_id(item)], reason="a test", recovery_groups=self.scene.groups())

    def list_files(self):
        return sorted(path.name for path in self.host.folder.iterdir() if path.is_file())

    def count_issued(self):
        """Return the number of certificates that the CA has recorded."""
        return len(list(self.estate.authority.folder.glob("ca-records/*/issued/*.pem")))


def read_id(item):
    return key_id(Path(item["key"]))


def read_certificate(item):
    return x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes())


def read_expiry_times(*items):
    return {item["key"]: times.format_time(read_certificate(item).not_valid_after_utc) for item in items}


def list_outcomes(result):
    return {Path(key).stem: row["outcome"] for key, row in result["outcomes"].items()}


@pytest.fixture(name="agents", scope="module")
def _agents(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("agents")).agents


@pytest.fixture(name="site")
def _site(tmp_path, agents):
    return Site(story.Scene(tmp_path, agents), "web1", authority(tmp_path / "ca", days=900))


@pytest.fixture(name="advance")
def _advance(monkeypatch):
    """Return a function that moves the clock of the collection to this many days from now."""
    start = times.now()
    return lambda days: monkeypatch.setattr(times, "now", partial(start.__add__, datetime.timedelta(days=days)))


def test_due_keys_are_rotated_in_one_task_and_check_mode_predicts_it(site, advance):
    items = [
        site.item("www"),
        site.item("mail", usage="key_agreement", reuse_key=False),
        site.item("same", reuse_key=True),
    ]
    site.provision(*items)
    site.host.calls.clear()
    assert site.rotate(*items)["outcomes"] == {} and len(site.host.calls) == 1

    advance(17)
    old_ids = [read_id(item) for item in items]
    files = site.list_files()
    expected = {"www": "rotated", "mail": "rotated", "same": "renewed"}
    assert list_outcomes(site.rotate(*items, check_mode=True)) == expected and site.roles.changed
    assert (site.list_files(), site.count_issued()) == (files, 3)

    result = site.rotate(*items)
    assert list_outcomes(result) == expected and "progress" not in result
    assert result["expires"] == read_expiry_times(*items)
    assert [read_id(item) in old_ids for item in items] == [False, False, True]
    assert f"records/{read_id(items[1])}/2" in inspect_vault(site.host.vault_path).objects
    assert [name for name in site.list_files() if ".key." in name] == [f"mail.key.{old_ids[1][:16]}"]
    assert site.rotate(*items)["outcomes"] == {} and not site.roles.changed


@pytest.mark.parametrize("check_mode", [False, True])
@pytest.mark.parametrize("fault", ["ca", "damaged key", "copy"])
def test_one_keys_problem_costs_nothing_and_does_not_block_the_others(site, fault, check_mode):
    good, bad = site.item("good"), site.item("bad")
    site.provision(good, bad)
    key_ids = [read_id(good), read_id(bad)]
    if fault == "ca":
        bad["issuer"] = {"authority": {**site.issuer["authority"], "key": str(site.host.folder / "no-ca.key")}}
    elif fault == "copy":
        bad["fullchain"] = str(site.host.folder / "no" / "such" / "fullchain.pem")
    else:
        Path(bad["key"]).write_text("damaged")

    result = site.rotate(bad, good, key_ids=key_ids, check_mode=check_mode)
    assert list_outcomes(result) == {"bad": "failed", "good": "rotated"}
    assert result["failed"] and bad["key"] in result["msg"] and good["key"] not in result["msg"]
    assert not [name for name in site.list_files() if name.endswith(".next")]
    assert site.count_issued() == (2 if check_mode else 3)


def test_a_scheduled_job_reports_each_key(site, tmp_path):
    """With the real playbook and callback."""
    good, bad, idle = site.item("good"), site.item("bad"), site.item("idle")
    site.provision(good, bad, idle)
    variables = {
        "ansible_connection": "local",
        "ansible_python_interpreter": sys.executable,
        "keyops_keys": [good, bad, idle],
        "keyops_issuer": site.issuer,
        "keyops_vault": {"path": str(site.host.vault_path), "create": True},
        "keyops_state_dir": str(site.host.folder / "state"),
        "keyops_rotate_key_ids": [read_id(good)],
    }
    (tmp_path / "inventory.json").write_text(json.dumps({"all": {"hosts": {"web1": variables}}}))
    Path(bad["key"]).write_text("damaged")

    job = ScheduledJob(tmp_path / "job")
    inherited = ("ANSIBLE_", "PYTHONPYC", "XDG_", "KEYOPS_PRELOAD")
    options = {
        "playbook": "keyops.lifecycle.rotate",
        "ansible_playbook": shutil.which("ansible-playbook"),
        "inventory": [str(tmp_path / "inventory.json")],
        "environment": {name: value for name, value in os.environ.items() if name.startswith(inherited)},
        "failure_hook": ["env"],
        "timeout": 500,
    }
    (job.folder / "job.json").write_text(json.dumps(json.loads(job.read("job.json")) | options))
    assert job.run()[0] == 2

    log = job.read("log/job/job.log")
    assert "keys: rotated 1, renewed 0, waiting 0, failed 1, unchanged 1;" in log, log
    assert f"web1 {good['key']}: rotated, expires {read_expiry_times(good)[good['key']]}\n" in log
    assert "KEYOPS_FAILED_HOSTS=web1\n" in log and f"KEYOPS_FAILED_KEYS=web1 {bad['key']}\n" in log
    for item in (good, idle):
        expires = int(read_certificate(item).not_valid_after_utc.timestamp())
        assert f'host="web1",key="{item["key"]}"}} {expires}\n' in job.read("metrics/keyops_job.prom")


def test_provisioning_generates_no_key_whose_certificate_it_could_not_store(site):
    good, bad = site.item("good"), site.item("bad", certificate=str(site.host.folder / "no" / "such" / "bad.pem"))
    for check_mode in (True, False, False):
        with pytest.raises(KeyopsError, match="the directory does not exist") as raised:
            site.provision(good, bad, check_mode=check_mode)
        assert list(raised.value.result["outcomes"]) == [bad["key"]]
    assert (site.list_files(), site.count_issued()) == (["good.csr", "good.key", "good.pem"], 1)


def test_a_short_item_gets_its_directories_its_certificate_and_a_successor(site):
    top = site.host.folder / "app"
    certificate = top / "certs" / "www.pem"
    item = {"key": str(top / "tls" / "private" / "www.key"), "certificate": str(certificate)}
    item.update(purpose="tls_server", names=["www.example.com"])
    predicted = site.provision(item, check_mode=True)
    assert predicted["changed"] and "does not exist" not in str(predicted.get("warnings"))
    assert not top.exists()

    umask = os.umask(0o077)
    try:
        site.provision(item)
    finally:
        os.umask(umask)
    assert {path.stat().st_mode & 0o777 for path in (top, *top.rglob("*")) if path.is_dir()} == {0o711}
    assert sorted(os.listdir(top / "tls" / "private")) == ["www.csr", "www.key"]
    assert not site.provision(item)["changed"]

    old = x509.load_pem_x509_certificate(certificate.read_bytes())
    site.replace(item)
    new = x509.load_pem_x509_certificate(certificate.read_bytes())
    assert new.public_key() != old.public_key()
    assert new.subject.rfc4514_string() == "CN=www.example.com"


def test_a_new_combined_file_is_staged_and_published_below_missing_directories(site):
    top = site.host.folder / "proxy" / "conf"
    path = str(top / "live" / "certs" / "www.pem")
    item = {"key": path, "certificate": path, "rotation_dir": str(top / "rotation")}
    site.provision({**item, "purpose": "tls_server", "names": ["www.example.com"]})
    assert "BEGIN CERTIFICATE" in Path(path).read_text()


def test_a_directory_that_a_service_loads_never_has_a_key_without_its_certificate(site):
    directory = site.host.folder / "certs"
    directory.mkdir()
    path = str(directory / "www.pem")
    item = site.item("www", key=path, certificate=path, rotation_dir=str(site.host.folder / "rotation"))
    item["request"]["extensions"] = [{"oid": "1.2.3.4", "value": "0500"}]  # the CA refuses that
    with pytest.raises(KeyopsError):
        site.provision(item)
    assert os.listdir(directory) == []

    del item["request"]["extensions"]
    site.provision(item)
    assert os.listdir(directory) == ["www.pem"] and read_certificate(item) and read_id(item)
    assert not site.provision(item)["changed"]


def test_a_missing_certificate_is_obtained_for_the_same_key(site):
    item = site.item("www")
    site.provision(item)
    old_id = read_id(item)
    os.remove(item["certificate"])
    assert list_outcomes(site.rotate(item)) == {"www": "renewed"}
    assert read_id(item) == old_id and read_certificate(item)


def test_a_deleted_key_fails_the_run_and_one_that_never_existed_warns(site):
    deleted, new = site.item("deleted"), site.item("new")
    site.provision(deleted)
    os.remove(deleted["key"])
    result = site.rotate(deleted, new)
    assert list_outcomes(result) == {"deleted": "failed"} and "the playbook apply" in result["msg"]
    assert [new["key"] in warning for warning in site.roles.warnings] == [True]

    site.provision({**deleted, "lost": "replace"}, new)
    assert site.rotate(deleted, new)["outcomes"] == {} and site.roles.warnings == []


def test_a_rotation_continues_when_its_successor_is_banned(site):
    item = site.item("www")
    site.provision(item)
    site.estate.prepare(item, key_ids=[read_id(item)])
    successor = {"key": f"{item['key']}.next"}
    earlier_ids = [read_id(item), read_id(successor)]
    site.ban(successor)
    assert list_outcomes(site.rotate(item, compromised=earlier_ids[1:])) == {"www": "rotated"}
    assert read_id(item) not in earlier_ids and not [name for name in site.list_files() if name.endswith(".next")]


def test_a_due_key_that_the_inventory_lacks_is_named_and_provisioning_warns(site, advance):
    item = site.item("www")
    site.provision(item)
    site.rotate()
    assert site.roles.warnings == []

    advance(17)
    site.rotate()
    warning, of_crl = site.roles.warnings
    assert item["key"] in warning and "not in keyops_keys" in warning
    assert item["key"] in of_crl and "the CRL of its CA" in of_crl
    assert any("expires at" in warning for warning in site.provision(item)["warnings"])

    os.remove(item["key"])
    site.rotate()
    assert site.roles.warnings == []


@pytest.mark.parametrize(
    ("options", "request_options", "finding"),
    [
        ({}, {"subject_alt_name": ["DNS:shop.example.com"]}, "names or extensions"),
        ({}, {"subject": "CN=shop"}, "names or extensions"),
        ({"mode": "0640"}, {}, "mode, owner, group"),
        ({"state": "absent"}, {}, "state: absent"),
    ],
)
def test_a_change_that_makes_no_key_due_is_named_until_it_is_provisioned(site, options, request_options, finding):
    item = site.item("www")
    other = site.item("api", mode="0640")
    site.provision(item, other)
    item.update(options)
    item["request"].update(request_options)

    assert not site.rotate(item, other)["changed"]
    (warning,) = site.roles.warnings
    assert item["key"] in warning and finding in warning and "run the playbook apply" in warning

    assert site.provision(item, other)["changed"]
    site.rotate(item, other)
    assert site.roles.warnings == []


def test_absent_items_alone_need_no_call_to_the_host(site, monkeypatch):
    item = site.item("www")
    site.provision(item)
    monkeypatch.setattr(site.host, "_step", lambda *_arguments: pytest.fail("the host was called"))
    assert not site.rotate({**item, "state": "absent"}).get("failed")


@pytest.mark.parametrize("key", ["relative.key", "pkcs11:nonsense", "/no/such/directory/old.key"])
def test_an_absent_item_with_an_unusable_location_fails_no_other_key(site, key):
    item = site.item("www")
    site.provision(item)
    result = site.rotate(item, {"key": key, "state": "absent"})
    assert [row["key"] for row in result["results"]] == [item["key"]] and result["outcomes"].keys() <= {key}


def test_a_change_that_the_rotation_applies_is_not_named(site):
    item = site.item("www")
    site.provision(item)
    item["mode"] = "0640"
    item["request"]["subject"] = "CN=shop"
    assert list_outcomes(site.replace(item)) == {"www": "rotated"}
    warnings = site.roles.warnings
    site.rotate(item)
    assert not [warning for warning in warnings + site.roles.warnings if "playbook apply" in warning]


def test_a_name_that_another_tools_certificate_lacks_is_named(site):
    item = site.estate.plant("www", *TLS)
    site.rotate(item)
    assert site.roles.warnings == []
    item["request"]["subject_alt_name"] = ["DNS:shop.example.com"]
    site.rotate(item)
    (warning,) = site.roles.warnings
    assert "names or extensions" in warning and "have your CA sign" not in warning
    site.rotate({**item, "issuer": False})
    (warning,) = site.roles.warnings
    assert "have your CA sign" in warning


def test_a_mistake_in_the_item_of_a_key_that_is_not_due_is_only_a_warning(site):
    item = site.item("www")
    site.provision(item)
    item["request"]["subject_alt_name"] = ["IP:shop"]
    assert not site.rotate(item).get("failed")
    (warning,) = site.roles.warnings
    assert "cannot be compared" in warning and "subject_alt_name" in warning


def test_another_passphrase_is_refused_with_the_way_to_change_one(site):
    encrypted = site.item("www", passphrase="first example phrase")
    plain = site.item("api")
    site.provision(encrypted, plain)
    for item, remedy in ((encrypted, "as old_passphrase"), (plain, "old_passphrase: ''")):
        item["passphrase"] = "second example phrase"
        with pytest.raises(KeyopsError, match=remedy) as refusal:
            site.provision(item)
        assert "partial_idempotence" not in str(refusal.value)  # it would keep the key
    assert "as old_passphrase" in site.rotate(encrypted)["msg"]
    site.rotate(plain)
    assert any("passphrase of its item" in warning for warning in site.roles.warnings)


def test_an_old_key_with_the_former_passphrase_is_named_with_the_way_to_change_it(site, reported):
    item = site.item("www", passphrase="first example phrase", old_keys="keep")
    site.provision(item)
    site.rotate(item, key_ids=[site.rotate(item)["results"][0]["key_id"]])
    passphrase = item.pop("passphrase").encode()
    Path(item["key"]).write_bytes(host_side.openssl("pkey", "-in", item["key"], "-passin", "stdin", stdin=passphrase))
    site.rotate(item)
    (text,) = {message.format() for message in reported if message.id == "unreadable-old-key"}
    assert "as old_passphrase" in text and "named like another key" in text


def test_the_crl_is_renewed_when_no_key_is_due(site, advance):
    site.issuer["authority"].update(crl_url="http://ca.example.com/crl.der", days=90)
    item = site.item("www")
    site.provision(item)
    (crl,) = site.estate.authority.folder.glob("ca-records/*/crl.der")
    before = crl.read_bytes()
    assert not site.rotate(item)["changed"]

    advance(45)
    assert site.rotate(item, check_mode=True)["changed"] and crl.read_bytes() == before
    assert site.rotate(item)["outcomes"] == {}
    assert x509.load_der_x509_crl(crl.read_bytes()).next_update_utc > times.now()


@pytest.mark.parametrize("option", ["chain", "fullchain"])
def test_a_chain_in_a_file_of_its_own_counts(site, tmp_path, option):
    root = site.estate.authority
    site.estate.authority = authority(tmp_path / "intermediate", root, days=2)
    item = {**site.estate.plant("www", *TLS), option: str(site.host.folder / "chain.crt")}
    item.update(issuer=site.issuer, verify=False)
    Path(item[option]).write_bytes(site.estate.authority.certificate.read_bytes())
    result = site.rotate(item)
    assert list_outcomes(result) == {"www": "rotated"} and "in its chain" in result["results"][0]["reasons"][0]
    assert site.rotate(item)["outcomes"] == {}


def test_a_renewal_does_not_make_a_key_younger(site, advance):
    path = str(site.host.folder / "www.pem")
    item = site.item("www", key=path, certificate=path, reuse_key=True)
    site.provision(item)
    advance(17)
    assert list_outcomes(site.rotate(item)) == {"www": "renewed"}
    os.utime(path, (times.now().timestamp(),) * 2)
    before = times.format_time(times.now() - datetime.timedelta(days=1))
    assert list_outcomes(site.rotate(item, before=before)) == {"www": "rotated"}


def test_a_later_run_does_not_split_a_shared_key(site, advance):
    other = Site(site.scene, "web2", site.estate.authority)
    site.host.hosts = other.host.hosts = ["web1", "web2"]
    item, copy = (host.item("mail", usage="key_agreement", reuse_key=False) for host in (site, other))
    site.provision(item)
    for option in ("key", "certificate"):
        shutil.copy(item[option], copy[option])
    other.provision(copy)
    shared_id = read_id(item)

    advance(17)
    assert list_outcomes(site.rotate({**item, "split_shared": True})) == {"mail": "rotated"}
    assert "was shared with web1" in other.rotate(copy)["msg"]
    assert read_id(copy) == shared_id and not os.path.exists(f"{copy['key']}.next")


def test_a_run_that_is_overtaken_between_any_two_calls_raises_no_alarm(site):
    item = site.item("mail", usage="key_agreement")
    site.provision(item)
    other = Site(site.scene, "web1", site.estate.authority)
    site.host.calls.clear()
    site.replace(item)
    call_count = len(site.host.calls)

    def overtake(number, order, results, _step, relay):
        if len(site.host.calls) == number:
            results.append(other.rotate(item, **order))
        return relay

    for number in range(2, call_count + 1):
        order = {"key_ids": [read_id(item)]}
        results = []

        site.host.calls.clear()
        site.host.on_relay = partial(overtake, number, order, results)
        issued = site.count_issued()
        results.append(site.rotate(item, **order))
        site.host.on_relay = None

        assert [list_outcomes(result) for result in results] == [{"mail": "rotated"}, {"mail": "overtaken"}], number
        assert ["another run" in warning for warning in site.roles.warnings] == [True]
        assert site.count_issued() - issued in (1, 2) and not [name for name in site.list_files() if "next" in name]
        assert not site.rotate(item, **order).get("failed") and site.roles.warnings == []


def test_a_successor_from_before_the_theft_is_not_used(site):
    item = site.item("www")
    site.provision(item)
    site.estate.prepare(item, key_ids=[read_id(item)])
    item["verify"] = False  # no server uses it
    stolen_ids = [read_id(item), key_id(Path(f"{item['key']}.next"))]
    site.ban(item)
    assert list_outcomes(site.rotate(item, compromised=stolen_ids[:1])) == {"www": "rotated"}
    assert read_id(item) not in stolen_ids
    assert any("older than the ban" in warning for warning in site.roles.warnings)


@pytest.mark.parametrize("action", ["reload", "restart"])
@pytest.mark.parametrize("reuse_key", [False, True])
def test_a_rejected_certificate_is_rolled_back_and_not_ordered_again(site, advance, action, reuse_key):
    item = site.item("www", reuse_key=reuse_key, **{action: ["web"]})
    service = site.start(item)
    old = (read_id(item), read_certificate(item))
    site.reject_new(item)

    advance(17)
    for _run in range(2):
        result = site.rotate(item)
        assert result["error_class"] == "ServiceError" and "were restored" in result["msg"]
        assert (read_id(item), read_certificate(item)) == old and result["switched"] == []
        assert result["outcomes"][item["key"]]["key_id"] is None
        assert result["expires"] == read_expiry_times(item)
        assert (service.state, service.served, site.count_issued()) == ("active", [old[1]], 2)

    site.rejected = lambda certificate: False
    result = site.rotate(item)
    assert not result.get("failed") and result["expires"] == read_expiry_times(item)
    assert ["a service rejected" in warning for warning in site.roles.warnings] == [True] * reuse_key
    assert service.served == [read_certificate(item)] != [old[1]] and site.count_issued() == 2
    assert not [name for name in site.list_files() if ".key." in name]


def test_a_service_that_we_left_failed_is_not_taken_for_stopped(site):
    item = site.item("www", restart=["web"])
    service = site.start(item)
    order = {"key_ids": [read_id(item)]}
    site.rejected = lambda certificate: True
    for _run in range(2):
        assert "THE SERVICES STILL FAIL" in site.rotate(item, **order)["msg"] and site.roles.down
        assert read_id(item) in order["key_ids"]
    assert "the services last worked with" in site.roles.serve([item], site.issuer)["errors"][item["key"]]["message"]

    site.rejected = lambda certificate: False
    service.state = "inactive"  # after "systemctl reset-failed"
    assert list_outcomes(site.rotate(item, **order)) == {"www": "rotated"}
    assert (service.state, service.served) == ("active", [read_certificate(item)])


def test_a_service_that_exits_late_gets_its_old_key_back(site):
    item = site.item("www", restart=["web"])
    service = site.start(item)
    old_id, old_certificate = read_id(item), read_certificate(item)

    def exit_on_new_key():
        if service.served != [old_certificate]:
            service.state = "failed"

    service.pass_time = exit_on_new_key
    result = site.replace(item)

    assert result["error_class"] == "ServiceError" and "web is not running. The previous key" in result["msg"]
    assert (read_id(item), service.state, site.roles.pauses) == (old_id, "active", [10, 10])


def test_the_old_key_is_kept_until_a_reloading_unit_has_been_notified(site):
    item = site.item("www", reload=["web"])
    service = site.start(item)
    old_name = f"www.key.{read_id(item)[:16]}"
    service.state = "reloading"

    result = site.replace(item)
    assert result["error_class"] == "ServiceError" and "web cannot be notified" in result["msg"]
    assert result["not_notified"] == {item["key"]: {"web": "it is still reloading after 60 seconds"}}
    assert old_name in site.list_files() and service.actions == []

    service.state = "active"
    result = site.rotate(item)
    assert list_outcomes(result) == {"www": "rotated"} and "not_notified" not in result
    assert old_name not in site.list_files() and service.served == [read_certificate(item)]


def test_a_service_that_was_stopped_stays_stopped_and_its_key_is_rotated(site):
    item = site.item("www", restart=["web"], verify={"command": ["false"], "timeout": 1})
    site.roles.services["web"] = service = Service(lambda: True, state="inactive")
    site.provision(item)
    result = site.replace(item)
    assert list_outcomes(result) == {"www": "rotated"} and service.actions == []
    assert result["not_notified"] == {item["key"]: {"web": "it is stopped"}}
    unverified, kept = site.roles.warnings
    assert "verify.command was not run" in unverified and "the old key stays" in kept


def test_a_port_that_answers_is_verified_although_its_service_is_stopped(site):
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        verify = {"address": "127.0.0.1", "port": server.getsockname()[1], "timeout": 1}
        item = site.item("www", reload=["web"], verify=verify)
        site.roles.services["web"] = Service(lambda: True, state="inactive")
        site.provision(item)
        assert list_outcomes(site.replace(item)) == {"www": "rotated"}

        server.listen()
        site.ban(item)
        result = site.rotate(item, compromised=[read_id(item)])
    assert result["error_class"] == "ServiceError" and "name the service that uses this port" in result["msg"]


def test_a_failing_verify_command_restores_the_key(site, tmp_path):
    healthy = tmp_path / "healthy"
    healthy.touch()
    item = site.item("www", reload=["web"], verify={"command": ["test", "-e", str(healthy)], "timeout": 1})
    site.start(item)
    old_id = read_id(item)
    healthy.unlink()
    assert "verify failed" in site.replace(item)["msg"] and read_id(item) == old_id
    healthy.touch()
    assert list_outcomes(site.replace(item)) == {"www": "rotated"}


@pytest.mark.parametrize(
    ("situation", "reason"), [("stolen", "banned"), ("expired", "has expired"), ("decrypts", "only signing keys")]
)
def test_what_must_not_come_back_is_not_restored_and_stays_pending(site, advance, situation, reason):
    item = site.item("www", reload=["web"], usage="key_agreement" if situation == "decrypts" else "authentication")
    item["verify"] = False
    service = site.start(item)
    order = {"key_ids": [read_id(item)]}
    site.reject_new(item)
    if situation == "stolen":
        site.ban(item)
        order = {"compromised": [read_id(item)]}
    advance(25 if situation == "expired" else 0)
    old_id = read_id(item)

    for _run in range(2):
        result = site.rotate(item, **order)
        assert "stay in place" in result["msg"] and reason in result["msg"] and result["switched"] == []
        assert read_id(item) != old_id and f"www.key.{old_id[:16]}" in site.list_files()
    if situation == "stolen":  # an operator may remove it by hand; the service still has it
        os.remove(f"{item['key']}.{old_id[:16]}")
        assert site.rotate(item, **order)["failed"]

    site.rejected = lambda certificate: False
    assert list_outcomes(site.rotate(item, **order)) == {"www": "rotated"}
    assert service.served == [read_certificate(item)] and site.count_issued() == 2


def test_one_rejected_key_does_not_keep_the_others_of_its_service_from_renewal(site):
    items = [site.item(f"site{number}", reload=["web"]) for number in range(4)]
    service = site.start(*items)
    site.reject_new(items[2])
    outcomes = list_outcomes(site.replace(*items))
    assert outcomes == {"site0": "rotated", "site1": "rotated", "site2": "failed", "site3": "rotated"}
    assert service.served == [read_certificate(item) for item in items] and site.count_issued() == 8


def test_a_key_that_cannot_be_restored_is_not_blocked_by_a_rejected_neighbour(site):
    rejected, mail = site.item("www", reload=["web"]), site.item("mail", usage="key_agreement", reload=["web"])
    service = site.start(rejected, mail)
    site.reject_new(rejected)
    assert list_outcomes(site.replace(rejected, mail)) == {"www": "failed", "mail": "rotated"}
    assert service.served == [read_certificate(rejected), read_certificate(mail)]


def test_a_service_that_one_key_left_failed_is_awaited_for_its_other_keys(site):
    first, second = (site.item(name, restart=["web"]) for name in ("first", "second"))
    site.start(first, second)
    site.rejected = lambda certificate: True
    assert site.replace(first)["failed"]
    old_id = read_id(second)
    assert "web is not running" in site.replace(second)["msg"] and read_id(second) == old_id


def test_no_successor_is_generated_for_an_item_with_a_mistake(site):
    item = site.item("www")
    site.provision(item)
    files = set(Path(item["key"]).parent.rglob("*.key*"))
    item["request"]["subject_alt_name"] = ["www.example.com"]
    assert "write DNS:www.example.com" in site.replace(item)["msg"]
    assert set(Path(item["key"]).parent.rglob("*.key*")) == files


def test_an_unrelated_mistake_does_not_keep_a_stolen_key_in_use(site):
    stolen, damaged, mistyped = (site.item(name, reload=["web"]) for name in ("stolen", "damaged", "mistyped"))
    stolen["verify"] = False
    site.start(stolen, damaged, mistyped)
    site.ban(stolen)
    Path(damaged["key"]).write_text("damaged")
    mistyped["leaf"] = "relative.pem"
    result = site.rotate(stolen, damaged, mistyped, compromised=[read_id(stolen)])
    assert list_outcomes(result) == {"stolen": "rotated"}
    assert [damaged["key"] in warning for warning in site.roles.warnings] == [True]


@pytest.mark.parametrize("check_mode", [False, True])
def test_the_diff_of_a_rotation_compares_the_certificate_in_use(site, check_mode):
    item = site.item("www")
    item["request"]["subject_alt_name"] = ["DNS:shop.example.com", "DNS:www.example.com"]
    site.provision(item)
    item["request"]["subject_alt_name"] = ["DNS:www.example.com"]
    diffs = {diff["after_header"]: diff for diff in site.replace(item, check_mode=check_mode)["diff"]}

    assert not [path for path in diffs if path.endswith(".next")]
    before, after = (diffs[item["certificate"]][side] for side in ("before", "after"))
    changed = {field for field in after if after[field] != before[field]} - {"not_before", "not_after"}
    assert changed == {"key_id", "serial", "subject_alt_name"}
    assert after["subject_alt_name"] == ["DNS:www.example.com"]


def test_two_keys_never_get_the_same_successor(site):
    items = [site.item(f"{name}/ssl/tls") for name in "ab"]
    for name, item in zip("ab", items):
        (site.host.folder / name).mkdir()
        item["request"]["path"] = str(site.host.folder / f"{name}.csr")
    site.provision(*items)
    result = site.replace(*({**item, "rotation_dir": str(site.host.folder / "old")} for item in items))
    assert "need different directories" in result["msg"] and site.count_issued() == 2


def test_an_unknown_service_fails_only_its_key_and_restores_nothing(site):
    good, bad = site.item("good", reload=["web"]), site.item("bad", reload=["web"])
    site.start(good, bad)
    old_id = read_id(bad)
    result = site.replace(good, {**bad, "reload": ["wbe"]})
    assert list_outcomes(result) == {"good": "rotated", "bad": "failed"}
    assert "install it, or correct its name" in result["msg"]
    assert read_id(bad) != old_id and not site.roles.down
    assert list_outcomes(site.rotate(good, bad)) == {"bad": "rotated"}


def test_mistyped_paths_and_ids_are_refused_before_anything_changes(site):
    item = site.item("www")
    site.provision(item)
    with pytest.raises(OptionError, match=r"no key file .*/ww.key \(did you mean"):
        site.replace(item, only=[f"{site.host.folder}/ww.key"])
    assert "www.key: verify: unsupported option prot" in site.rotate({**item, "verify": {"prot": 443}})["msg"]
    with pytest.raises(OptionError, match="Correct the ID"):
        site.rotate(item, key_ids=[read_id(item), "0" * 64])
    assert site.count_issued() == 1


def buy_certificate(site, item, *options, csr=None):
    """Save a CA's reply as the item's next certificate, and leave the site without an issuer."""
    site.issuer = None
    path = Path(item["certificate"] + ".next")
    csr = csr or Path(item["request"]["path"]).read_text()
    path.write_text(signed_by_openssl(site.estate.authority, csr, "-days", "90", *options))
    return path, x509.load_pem_x509_certificate(path.read_bytes())


def test_a_bought_certificate_is_installed_for_a_reused_key_and_survives_a_rollback(site, advance):
    item = site.item("www", reuse_key=True, reload=["web"])
    service = site.start(item)
    old_id, old = read_id(item), read_certificate(item)
    site.issuer = None
    advance(21)
    assert f"as {item['certificate']}.next" in site.rotate(item)["msg"]

    path, bought = buy_certificate(site, item)
    assert list_outcomes(site.rotate(item, check_mode=True)) == {"www": "renewed"} and read_certificate(item) == old
    site.reject_new(item)
    assert site.rotate(item)["error_class"] == "ServiceError"
    assert read_certificate(item) == old and path.exists()

    site.rejected = lambda certificate: False
    result = site.rotate(item)
    assert list_outcomes(result) == {"www": "renewed"} and result["expires"] == read_expiry_times(item)
    assert (read_id(item), service.served, path.exists()) == (old_id, [bought], False)
    assert not site.rotate(item)["changed"]


def test_a_bought_certificate_is_archived_before_it_is_due_and_without_a_csr(site):
    item = site.item("mail", usage="key_agreement", reuse_key=True)
    site.provision(item)
    path, bought = buy_certificate(site, item)
    del item["request"]
    assert list_outcomes(site.rotate(item)) == {"mail": "renewed"}
    assert read_certificate(item) == bought and not path.exists()
    assert not site.provision(item)["changed"], "the archive record has the certificate"


def test_a_bought_certificate_of_another_key_is_not_installed(site, advance, tmp_path, reported):
    item = site.item("www", reuse_key=True)
    site.provision(item)
    old = read_certificate(item)
    path, _bought = buy_certificate(site, item, csr=create_csr(tmp_path, "other"))
    assert not site.rotate(item).get("failed")
    assert "unusable-supplied-certificate" in [message.id for message in reported]
    advance(21)
    assert site.rotate(item)["error_class"] == "CertificateRefused"
    assert read_certificate(item) == old and path.exists()


@pytest.mark.full
@pytest.mark.parametrize("has_rotation_dir", [False, True])
@pytest.mark.parametrize("name", ["www.p12", "www.both", None])
def test_a_bought_certificate_is_found_and_rolled_back_in_every_layout(site, name, has_rotation_dir):
    item = site.item("www", reuse_key=True, reload=["web"])
    if name:
        item["key"] = item["certificate"] = str(site.host.folder / name)
    if name == "www.p12":
        item["passphrase"] = "correct horse"
    path = Path(item["certificate"] + (".crt.next" if name else ".next"))
    if has_rotation_dir:
        item["rotation_dir"] = str(site.host.folder / "rotation")
        path = Path(item["rotation_dir"], f"{path.parent.name}_{path.name}")

    def read():
        if name != "www.p12":
            return read_id(item), read_certificate(item)
        key, certificate, _chain = pkcs12.load_key_and_certificates(Path(item["key"]).read_bytes(), b"correct horse")
        return key.public_key(), certificate

    site.roles.services["web"] = service = Service(lambda: None if site.rejected(read()[1]) else [read()[1]])
    site.provision(item)
    key, old = read()
    csr = Path(item["request"]["path"]).read_text()
    site.issuer = None
    path.parent.mkdir(mode=0o700, exist_ok=True)
    path.write_text(signed_by_openssl(site.estate.authority, csr, "-days", "90"))
    bought = x509.load_pem_x509_certificate(path.read_bytes())

    site.rejected = lambda certificate: certificate != old
    assert site.rotate(item)["error_class"] == "ServiceError"
    assert read() == (key, old) and path.exists()
    site.rejected = lambda certificate: False
    assert list_outcomes(site.rotate(item)) == {"www": "renewed"}
    assert (read(), service.served, path.exists()) == ((key, bought), [bought], False)
    assert not site.rotate(item)["changed"]


@pytest.mark.full
def test_a_bought_certificate_that_is_older_than_the_installed_one_is_not_installed(site, advance, reported):
    item = site.item("www", reuse_key=True)
    site.provision(item)
    advance(17)
    assert list_outcomes(site.rotate(item)) == {"www": "renewed"}
    installed = read_certificate(item)
    path, bought = buy_certificate(site, item)
    assert bought.not_valid_before_utc < installed.not_valid_before_utc
    result = site.rotate(item)
    assert not result.get("failed")
    ids = {message.id for message in reported if "older than the installed" in message.cause}
    assert ids == {"unusable-supplied-certificate"}

    advance(34)
    result = site.rotate(item)
    assert result["error_class"] == "CertificateRefused" and "older than the installed" in result["msg"]
    assert read_certificate(item) == installed and path.exists()


def start_postgresql(site, item):
    """Install Debian's unit with a running, a stopped and a failed cluster, and return the running one."""
    clusters = "db@main.service db@stopped.service db@broken.service"
    site.roles.services["db"] = Service(lambda: True, properties={"Type": "oneshot", "ConsistsOf": clusters})
    site.roles.services["db@stopped.service"] = Service(lambda: None, "inactive")
    site.roles.services["db@broken.service"] = Service(lambda: None, "failed")
    return site.start(item, name="db@main.service")


def test_a_key_that_stops_a_part_of_its_unit_is_rolled_back(site):
    item = site.item("db", restart=["db"])
    cluster = start_postgresql(site, item)
    old_id = read_id(item)
    site.reject_new(item)

    result = site.replace(item)

    assert result["error_class"] == "ServiceError" and "db@main.service is not running" in result["msg"]
    assert "The services work with them" in result["msg"]
    assert read_id(item) == old_id and cluster.served == [read_certificate(item)]


def test_a_part_that_was_left_down_is_awaited_in_later_runs(site):
    item = site.item("db", restart=["db"])
    cluster = start_postgresql(site, item)
    old_id = read_id(item)
    site.rejected = lambda _certificate: True
    for _run in range(2):
        assert "db@main.service is not running" in site.rotate(item, key_ids=[old_id])["msg"]

    site.rejected = lambda _certificate: False
    assert "error_class" not in site.rotate(item, key_ids=[old_id])
    assert read_id(item) != old_id and cluster.served == [read_certificate(item)]
    assert not site.roles.services["db@stopped.service"].actions + site.roles.services["db@broken.service"].actions
