# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The issuer ``tasks`` revokes its own certificates with the user's second task file."""

import datetime
import json
import re
import shutil
import subprocess
from pathlib import Path

import jinja2
import pytest
import yaml
from cryptography import x509
from faults.outside import key_id
from issuers.new_fleet import NewFleet
from issuers.openssl_ca import OpensslCa
from plays.local_play import CHECKOUT
from simulation.player.runs import Run
from simulation.steps import task_issuer


class _Site:
    """Two hosts and a CA. The keys are on web1."""

    def __init__(self, directory):
        self.ca = OpensslCa(directory / "ca")
        self.fleet = NewFleet(directory, "web1", "web2")
        self.variables = {
            "keyops_vault": {"path": str(directory / "vault/vault.db"), "create": True},
            "keyops_audit_crypttab": "",
        }
        for name, variables in self.fleet.hosts.items():
            variables.update(keyops_audit_paths=[str(directory / name)], keyops_audit_weak_keys="off")

    def add_key(self, name, issuer=None, **options):
        item = self.fleet.declare("web1", name, "tls_server", issuer or self.ca.issuer, **options)
        self.succeed(Run("provision"))
        return item

    def run(self, run):
        return self.fleet.play(run, **self.variables)

    def succeed(self, run):
        outcome = self.run(run)
        assert outcome.succeeded, outcome.message
        return outcome

    def is_revoked(self, certificate):
        return "certificate revoked" in self.ca.verify(certificate)


@pytest.fixture(name="site")
def _site(tmp_path):
    return _Site(tmp_path)


def _read(item):
    return Path(item["certificate"]).read_text()


def _read_serial(certificate):
    return x509.load_pem_x509_certificate(certificate.encode()).serial_number


def _build_theft(*items, check_mode=False, **variables):
    key_ids = [key_id(Path(item["key"])) for item in items]
    variables.update(keyops_compromised_keys=key_ids, keyops_reason="a public backup")
    return Run("compromise", variables, check_mode=check_mode)


def _build_retirement(hosts="web1", **variables):
    return Run("retire_host", {"keyops_host": hosts, "keyops_reason": "replaced", **variables})


@pytest.mark.parametrize("revoke_first", [False, True])
def test_compromise_runs_the_tasks_once_and_not_in_check_mode(site, revoke_first):
    item = site.add_key("www")
    stolen = _read(item)
    theft = _build_theft(item, keyops_revoke_first=revoke_first)

    site.succeed(_build_theft(item, check_mode=True, keyops_revoke_first=revoke_first))
    assert not site.ca.list_revocation_calls()
    site.succeed(theft)
    site.succeed(theft)

    assert site.ca.list_revocation_calls() == [_read_serial(stolen)]
    assert site.ca.list_reasons() == ["Key Compromise"]
    assert site.is_revoked(stolen)
    assert not site.is_revoked(_read(item))


def test_adding_revoke_rotates_nothing_and_covers_earlier_certificates(site):
    item = site.add_key("www", {"tasks": site.ca.issuer["tasks"]["certify"]})
    first = _read(item)
    item["issuer"] = site.ca.issuer
    site.succeed(Run("rotate"))
    assert _read(item) == first
    Path(item["certificate"]).unlink()
    item["names"] = ["shop.example.com"]
    site.succeed(Run("provision"))
    second = _read(item)
    theft = _build_theft(item)
    site.succeed(Run("rotate", {"keyops_rotate_key_ids": theft.variables["keyops_compromised_keys"]}))

    site.succeed(theft)

    assert second != first
    assert site.is_revoked(first)
    assert site.is_revoked(second)


def test_a_certificate_of_another_ca_is_left_to_the_operator(site, tmp_path):
    other = OpensslCa(tmp_path / "other")
    own, foreign = site.add_key("www"), site.add_key("api", {"tasks": other.issuer["tasks"]["certify"]})
    own_serial = _read_serial(_read(own))

    outcome = site.run(_build_theft(own, foreign))

    assert "Have their CAs revoke 1 certificate(s)" in outcome.message
    assert site.ca.list_revocation_calls() == [own_serial]


def test_issuers_whose_files_have_the_same_name_revoke_nothing(site, tmp_path):
    (tmp_path / "branch").mkdir()
    namesake = OpensslCa(tmp_path / "branch/ca")
    site.add_key("www")
    item = site.add_key("api", namesake.issuer)

    outcome = site.run(_build_theft(item))

    assert not outcome.succeeded
    assert "several issuers have a task file named certify_at_ca.yml" in outcome.screen
    assert site.ca.list_revocation_calls() == namesake.list_revocation_calls() == []


def test_a_failing_task_stops_no_other_certificate_and_is_repeated(site):
    items = [site.add_key("www"), site.add_key("api")]
    refused, accepted = map(_read, items)
    path = Path(site.ca.issuer["tasks"]["revoke"])
    refusal = {
        "ansible.builtin.fail": {"msg": "the CA is busy"},
        "when": f"keyops_to_revoke.serial | int(base=16) == {_read_serial(refused)} and is_busy",
    }
    path.write_text(json.dumps([refusal, *json.loads(path.read_text())]))
    theft = _build_theft(*items)

    site.variables["is_busy"] = True
    outcome = site.run(theft)
    assert "a task of issuer.tasks.revoke failed (the CA is busy)" in outcome.screen
    assert "correct that and run again" in outcome.message
    site.variables["is_busy"] = False
    site.succeed(theft)

    assert site.ca.list_revocation_calls() == [_read_serial(accepted), _read_serial(refused)]


def test_the_manuals_command_can_be_repeated_until_it_writes_the_crl(site):
    certificate = _read(site.add_key("www"))
    page = (CHECKOUT / "docs/reference/certificates.md").read_text()
    (task,) = yaml.safe_load(re.search(r"# revoke.yml\n(.*?)```", page, re.DOTALL)[1])
    to_revoke = {"serial": f"{_read_serial(certificate):x}", "reason": "keyCompromise"}
    command = jinja2.Template(task["ansible.builtin.shell"]["cmd"]).render(keyops_to_revoke=to_revoke)

    for _attempt in range(2):
        subprocess.run(["sh", "-c", command], input=certificate, text=True, cwd=site.ca.directory, check=True)
        (site.ca.directory / "ca.crl").unlink()

    assert site.is_revoked(certificate)


def test_a_missing_file_fails_only_the_revocation(site):
    site.add_key("www")
    Path(site.ca.issuer["tasks"]["revoke"]).unlink()

    outcome = site.run(_build_retirement())

    assert not outcome.succeeded
    assert "give the path of a task file on the controller" in outcome.screen


def test_the_tasks_do_not_run_on_a_host_that_is_gone(site):
    certificate = _read(site.add_key("www"))
    site.fleet.unreachable.add("web1")

    site.succeed(_build_retirement(keyops_host_is_gone=True))

    assert site.is_revoked(certificate)
    assert site.ca.list_reasons() == ["Cessation Of Operation"]


def test_retirement_revokes_only_a_banned_key_as_compromised(site):
    stolen = site.add_key("www")
    site.add_key("api")
    path = Path(site.ca.issuer["tasks"]["revoke"])
    tasks = path.read_text()
    path.unlink()
    assert not site.run(_build_theft(stolen)).succeeded
    path.write_text(tasks)

    site.succeed(_build_retirement())

    assert sorted(site.ca.list_reasons()) == ["Cessation Of Operation", "Key Compromise"]


def test_hosts_that_are_retired_together_revoke_a_shared_certificate_once(site):
    item = site.add_key("www")
    certificate = _read(item)
    twin = site.fleet.declare("web2", "www", "tls_server", site.ca.issuer)
    for member in ("key", "certificate"):
        shutil.copy(item[member], twin[member])
    tomorrow = datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days=1)
    accepted = {"id": "cloned-signing-key", "place": twin["key"], "reason": "one cluster", "expires": str(tomorrow)}
    site.variables["keyops_audit_accepted"] = [accepted]
    site.succeed(Run("provision"))

    site.succeed(_build_retirement("web1,web2"))

    assert site.ca.list_revocation_calls() == [_read_serial(certificate)]


@pytest.mark.parametrize("event", ["left", "lost_device", "departed_owner"])
def test_the_certificates_of_a_person_are_revoked(staff_site, event):
    world = staff_site.simulation.world
    world.variables["keyops_issuer"] = task_issuer.write_task_files(world, "http://ca.example.com/ca.crl")
    person = staff_site.supply()
    (parcel,) = staff_site.list_parcels(person)

    if event == "left":
        person.left = staff_site.clock.now().date() - datetime.timedelta(days=1)
        outcome = staff_site.run()
    elif event == "lost_device":
        outcome = staff_site.run(**staff_site.order(person, "lost_device"))
    else:
        variables = {"keyops_departed_owner": person.id, "keyops_reason": "has left"}
        outcome = staff_site.simulation.run(Run("compromise", variables))

    assert outcome.succeeded, outcome.message
    assert all(map(staff_site.is_revoked, staff_site.list_keys(parcel)))
