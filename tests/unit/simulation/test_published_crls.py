# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Runs publish their CAs' CRLs, and none passes while clients get a stale one."""

import shutil
import subprocess
from pathlib import Path

import pytest
from faults.outside import key_id
from issuers.new_fleet import build_issuer
from issuers.root_fleet import RootFleet
from plays import problem_ends
from simulation.player import modules
from simulation.player.runs import Run


class PublishingFleet(RootFleet):
    """A root on ca1 that certifies a key on web1, and publishes its CRLs on www1."""

    def __init__(self, directory, monkeypatch):
        super().__init__(directory, monkeypatch, "www1")
        self.settings = self.www["issuer"]["authority"]
        self.settings.update(self.web_site.build_settings("www1"))

    @property
    def name(self):
        return f"{key_id(Path(self.root['key']))[:16]}.crl"

    @property
    def published(self):
        return self.web_site.directory / self.name

    @property
    def own_crl(self):
        return Path(self.root["certificate"]).with_name("ca-records") / self.name.removesuffix(".crl") / "crl.der"

    def steal(self):
        """Return a runner for the incident of web1's key."""
        shutil.copy(self.www["certificate"], self.directory / "stolen.pem")
        stolen = [key_id(Path(self.www["key"]))]
        return self.build_runner("compromise", keyops_compromised_keys=stolen, keyops_reason="stolen")

    def verify(self, certificate):
        """Return what OpenSSL reports for a certificate with the published CRL."""
        files = ["-CAfile", self.root["certificate"], "-CRLfile", self.published, certificate]
        done = subprocess.run(["openssl", "verify", "-crl_check", *files], capture_output=True, text=True, check=False)
        return done.stderr if done.returncode else "OK"


@pytest.fixture(name="fleet")
def _fleet(tmp_path, monkeypatch):
    return PublishingFleet(tmp_path, monkeypatch)


def _list_crl_warnings(outcome):
    return [warning for warning in outcome.warnings if "pki.example.com" in warning]


@pytest.mark.parametrize(("ca_host", "directory_host"), [("ca1", "www1"), (None, None)], ids=["hosts", "controller"])
def test_the_first_run_and_an_incident_publish_the_crl(fleet, ca_host, directory_host):
    fleet.www["issuer"] = build_issuer(fleet.root, ca_host, **fleet.web_site.build_settings(directory_host))

    assert not _list_crl_warnings(fleet.succeed())
    assert fleet.verify(fleet.www["certificate"]) == "OK"
    assert fleet.published.stat().st_mode & 0o777 == 0o644

    outcome = fleet.steal()({})
    assert outcome.succeeded, outcome.message
    assert "certificate revoked" in fleet.verify(fleet.directory / "stolen.pem")


def test_an_idle_run_costs_one_call_and_one_request_for_all_hosts(fleet, monkeypatch):
    fleet.declare("www1", "api", "tls_client", fleet.www["issuer"])
    fleet.succeed()
    calls = []
    run_on_host = modules._run_on_host

    def count(call, task, name, options, variables):
        if name.endswith("revoked_certificates"):
            calls.append(call.host)
        return run_on_host(call, task, name, options, variables)

    monkeypatch.setattr(modules, "_run_on_host", count)
    fleet.web_site.requests.clear()

    assert not fleet.succeed().changed
    assert calls == ["ca1", "www1"]  # the first is the renewal, which every run has
    assert len(fleet.web_site.requests) == 1


def test_check_mode_predicts_the_publication(fleet):
    fleet.succeed()
    fleet.published.unlink()

    outcome = fleet.play(Run("apply", check_mode=True), **fleet.variables)

    assert outcome.succeeded and outcome.changed and not _list_crl_warnings(outcome)
    assert not fleet.published.exists()


def test_an_overdue_crl_fails_each_run_until_it_is_published(fleet):
    fleet.succeed()
    directory = fleet.settings.pop("crl_directory")
    fleet.advance(24)
    assert not _list_crl_warnings(fleet.succeed())
    fleet.advance(2)

    def publish(_problem):
        fleet.settings["crl_directory"] = directory

    problem_ends.check("stale-published-crl", fleet.build_runner(), "Set issuer.authority.crl_directory", publish)


def test_no_answer_is_advice_until_the_last_seen_crl_is_overdue(fleet):
    fleet.web_site.is_down = True
    assert _list_crl_warnings(fleet.succeed())
    fleet.web_site.repair()
    fleet.succeed()
    fleet.web_site.is_down = True
    fleet.advance(26)

    outcome = fleet.build_runner()({})

    assert not outcome.succeeded and "The last CRL that was seen" in outcome.message
    fleet.web_site.repair()
    fleet.succeed()


@pytest.mark.parametrize("playbook", ["compromise", "retire_host"])
def test_an_incident_stays_open_while_the_published_crl_lacks_its_revocation(fleet, playbook):
    fleet.hosts["web1"]["keyops_audit_paths"] = [f"{fleet.directory}/web1"]
    fleet.succeed()
    fleet.web_site.freeze()
    retire = fleet.build_runner("retire_host", keyops_host="web1", keyops_reason="replaced")
    run = fleet.steal() if playbook == "compromise" else retire

    for _attempt in ("first", "repeated"):
        outcome = run({})
        assert not outcome.succeeded
        assert [problem.id for problem in outcome.problems] == ["stale-published-crl"]
        assert "lacks 1 revocation" in outcome.screen.partition("Left to do")[2]

    fleet.web_site.repair()
    outcome = run({})
    assert outcome.succeeded, outcome.message


def test_the_crl_of_an_absent_offline_root_comes_from_the_vault(fleet):
    fleet.settings["offline"] = True
    fleet.succeed()
    content = fleet.published.read_bytes()
    fleet.published.unlink()
    fleet.unreachable.add("ca1")

    assert not _list_crl_warnings(fleet.succeed(limit="web1"))
    assert fleet.published.read_bytes() == content


def test_each_key_of_a_ca_has_its_own_file(fleet):
    fleet.succeed()
    former = fleet.published
    fleet.replace_root_key()
    former.unlink()
    fleet.declare("web1", "api", "tls_client", fleet.www["issuer"])

    fleet.succeed()

    assert sorted(fleet.web_site.directory.iterdir()) == sorted([former, fleet.published])


def test_the_crl_is_published_although_the_only_member_is_down(fleet):
    fleet.succeed()
    before = fleet.published.read_bytes()
    fleet.advance(11)
    fleet.unreachable.add("web1")

    assert not fleet.build_runner()({}).succeeded
    assert before != fleet.published.read_bytes() == fleet.own_crl.read_bytes()


def test_a_crl_that_is_signed_for_a_member_is_published(fleet):
    fleet.trust_root()
    files = {option: f"{fleet.directory}/www1/{option}.pem" for option in ("ca_file", "crl_file")}
    fleet.declare("www1", "api", "tls_client", "self_signed", **files)
    fleet.succeed()
    before = fleet.published.read_bytes()
    fleet.advance(11)

    fleet.succeed("rotate", limit="www1")  # its own issuer is another

    assert before != fleet.published.read_bytes() == fleet.own_crl.read_bytes()


def test_a_forgotten_revocation_stays_published_until_the_ca_imports_it(fleet, tmp_path):
    fleet.succeed()
    backup = shutil.copytree(fleet.own_crl.parent, tmp_path / "backup")
    assert fleet.steal()({}).succeeded
    shutil.rmtree(fleet.own_crl.parent)
    shutil.copytree(backup, fleet.own_crl.parent)
    fleet.variables.clear()  # so that no note stops the CA from signing
    fleet.advance(11)
    with_revocation = fleet.published.read_bytes()

    [warning] = _list_crl_warnings(fleet.succeed())
    assert "Copy that file into the directory of the CA certificate, delete crl.pem" in warning
    assert fleet.published.read_bytes() == with_revocation

    shutil.copy(fleet.published, Path(fleet.root["certificate"]).parent)
    fleet.own_crl.with_name("crl.pem").unlink()
    assert not _list_crl_warnings(fleet.succeed())
    assert with_revocation != fleet.published.read_bytes() == fleet.own_crl.read_bytes()


def test_a_first_crl_that_cannot_be_written_fails_the_run(fleet):
    fleet.unreachable.add("www1")

    outcome = fleet.build_runner(limit="ca1,web1")({})

    assert [problem.id for problem in outcome.problems] == ["stale-published-crl"]
    assert "was not written" in outcome.message
    fleet.unreachable.clear()
    assert not _list_crl_warnings(fleet.succeed())


def test_a_mistake_in_the_option_is_named(fleet):
    fleet.settings["crl_directory"] = "/var/www/pki"

    outcome = fleet.build_runner()({})

    assert not outcome.succeeded and "issuer.authority.crl_directory: it must be a dictionary" in outcome.message
