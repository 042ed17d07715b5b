# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificates of a stolen or revoked CA count as revoked, and the reported steps replace them."""

import os
import shutil
from pathlib import Path
from unittest import mock

import pytest
from issuers.authorities import verify_with_openssl
from issuers.declared_ca import declare_root_ca, sign_root_certificate
from issuers.new_fleet import NewFleet, build_issuer, verifies
from key_files.post_quantum_files import compute_key_id, openssl
from plays import problem_ends, story
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault


def play(world, playbook, **variables):
    with mock.patch.dict(os.environ, world.build_environment()):
        outcome = playbooks.play(world.build_site(), Run(playbook, variables))
    assert outcome.succeeded, outcome.message
    return outcome.screen


@pytest.mark.parametrize("by_certificate", [False, True])
def test_the_steps_for_a_stolen_root_replace_what_it_certified(simulation, by_certificate):
    world = simulation.world
    declare_root_ca(world)
    (ca_host,) = world.hosts
    ca = ca_host.items["ca"]
    root = ca.pop("certificate")  # otherwise the rotation waits for the new certificate
    leaf = world.add_host("api").items["api"]
    play(world, "provision")
    stolen_id = compute_key_id(Path(ca["key"]).read_bytes())
    stolen = {"keyops_compromised_certificate": root} if by_certificate else {"keyops_compromised_keys": [stolen_id]}

    with mock.patch.dict(os.environ, world.build_environment()):
        outcome = playbooks.play(world.build_site(), Run("compromise", {"keyops_reason": "stolen", **stolen}))

    report = outcome.screen
    assert [problem.id for problem in outcome.problems] == ["certificates-from-stolen-ca"]
    assert f"The thief can issue certificates with key {stolen_id[:16]}" in report
    assert ("Remove each self-signed certificate above" in report) == by_certificate
    assert "has a certificate for its new key" in report
    assert "Nothing." not in report

    sign_root_certificate(ca, root)
    play(world, "rotate")

    assert compute_key_id(Path(ca["key"]).read_bytes()) != stolen_id
    assert openssl("verify", "-no_check_time", "-CAfile", root, leaf["certificate"]).endswith(b": OK\n")


FROM_REVOKED_CA = "from a banned or revoked CA"


class TwoTiers:
    """The layout of run-a-ca.md: a root and an intermediate on ca1, and a service's key on web1."""

    def __init__(self, directory, ca_host="ca1"):
        self.scene = story.Scene(directory)
        (directory / "fleet").mkdir()
        self.fleet = NewFleet(directory / "fleet", "ca1", "web1")
        self.root = self.fleet.declare("ca1", "root", "ca", "self_signed")
        self.issuing = self.fleet.declare("ca1", "issuing", "ca", build_issuer(self.root, ca_host, days=900))
        self.leaf = self.fleet.declare("web1", "www", "tls_server", build_issuer(self.issuing, ca_host))
        for name, variables in self.fleet.hosts.items():
            variables["keyops_audit_paths"] = [str(self.fleet.directory / name)]
        self.succeed("provision")

    def play(self, playbook, limit=None, **variables):
        return self.fleet.play(
            Run(playbook, variables, limit),
            keyops_vault={"backend": "sqlite", "path": str(self.scene.vault_path), "create": True},
            keyops_recovery_groups=self.scene.groups(),
            keyops_audit_crypttab="",
            keyops_audit_weak_keys="off",
        )

    def succeed(self, playbook, limit=None, **variables):
        outcome = self.play(playbook, limit, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def report_theft(self, item):
        copy = shutil.copy(item["certificate"], self.fleet.directory / "stolen.pem")
        outcome = self.play("compromise", keyops_compromised_certificate=str(copy), keyops_reason="stolen")
        assert not outcome.has_failed_task, outcome.message
        return outcome.screen

    def revoke_intermediate(self, certificate):
        options = build_issuer(self.root)["authority"]
        self.scene.machine("controller").run("revoked_certificates", certificates=[certificate], **options)

    def is_flagged(self):
        """Return whether the status and the audit, which must agree, show the service's certificate as revoked."""
        screen = self.play("status").screen.replace('", "', " ")  # a long path ends its line
        in_status = f"web1:{self.leaf['key']}: revoked" in " ".join(screen.split())
        audit = self.play("audit")
        assert ("KL049" in audit.screen) == in_status, audit.screen
        return in_status

    def verify_with_crls(self):
        crls = self.fleet.directory / "crls.pem"
        crls.write_text("".join(path.read_text() for path in self.fleet.directory.glob("ca1/ca-records/*/crl.pem")))
        chain = Path(self.leaf["certificate"]).read_text()
        return verify_with_openssl(Path(self.root["certificate"]), chain, "-crl_check_all", "-CRLfile", str(crls))


@pytest.fixture(autouse=True)
def reports_in_temporary_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("ca_host", ["ca1", None])
def test_rotate_replaces_what_a_stolen_intermediate_has_certified(tmp_path, ca_host):
    site = TwoTiers(tmp_path, ca_host)
    assert not site.is_flagged()

    report = site.report_theft(site.issuing)

    assert f"from a stolen CA: web1:{site.leaf['key']}" in report.partition("Left to do")[2]
    assert "certificate revoked" in site.verify_with_crls()
    assert site.is_flagged()
    assert FROM_REVOKED_CA in site.succeed("provision").output

    assert FROM_REVOKED_CA in site.succeed("rotate").output
    assert "stdin: OK" in site.verify_with_crls()
    assert not site.is_flagged()
    assert not site.succeed("rotate").changed


def test_compromise_fails_until_the_certificates_of_a_stolen_ca_are_replaced(tmp_path):
    site = TwoTiers(tmp_path)
    theft = {"keyops_compromised_keys": [compute_key_id(Path(site.issuing["key"]).read_bytes())]}

    def compromise(added):
        return site.play("compromise", keyops_reason="stolen", **theft, **added)

    problem_ends.check("certificates-from-stolen-ca", compromise, "run apply", lambda _problem: site.succeed("apply"))


@pytest.mark.full
def test_a_stolen_root_invalidates_the_certificates_of_its_intermediate(tmp_path):
    site = TwoTiers(tmp_path)
    site.report_theft(site.root)
    assert site.is_flagged()

    site.succeed("rotate", limit="ca1")
    assert site.is_flagged()
    site.succeed("rotate")

    assert verifies(site.leaf, site.root)
    assert not site.is_flagged()


@pytest.mark.full
def test_a_revoked_intermediate_replaces_no_key_until_it_has_a_successor(tmp_path):
    site = TwoTiers(tmp_path)
    site.revoke_intermediate(Path(site.issuing["certificate"]).read_text())
    old_key = Path(site.leaf["key"]).read_bytes()

    refused = site.play("rotate", limit="web1")
    assert not refused.succeeded
    assert f"not installed, because it is {FROM_REVOKED_CA}" in refused.message
    assert Path(site.leaf["key"]).read_bytes() == old_key
    assert site.is_flagged()

    site.succeed("rotate", limit="ca1")
    site.succeed("rotate", limit="web1")
    assert "stdin: OK" in site.verify_with_crls()
    assert not site.is_flagged()


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("has_new_chain", [False, True])
def test_a_new_certificate_or_chain_cures_a_revoked_chain_and_keeps_a_pinned_key(tmp_path, has_new_chain):
    site = TwoTiers(tmp_path)
    site.leaf["reuse_key"] = True
    key, certificate, ca = Path(site.leaf["key"]), Path(site.leaf["certificate"]), Path(site.issuing["certificate"])
    pinned, former = key.read_bytes(), ca.read_text()
    leaf = openssl("x509", "-in", str(certificate))
    ca.unlink()
    site.succeed("provision", limit="ca1")
    site.revoke_intermediate(former)
    assert site.is_flagged()
    if has_new_chain:
        certificate.write_bytes(leaf + ca.read_bytes())

    site.succeed("rotate")

    assert key.read_bytes() == pinned
    assert certificate.read_bytes().startswith(leaf) == has_new_chain
    assert "stdin: OK" in site.verify_with_crls()
    assert not site.is_flagged()
    assert not site.succeed("rotate").changed


def test_the_status_has_the_dates_of_new_cas(tmp_path):
    site = TwoTiers(tmp_path)
    hint = "for your own CA, run apply for the hosts that it has certified"

    screen = site.play("status").screen
    assert hint not in screen and screen.count("CRL expires") == 2


@pytest.mark.full
def test_rotate_fails_for_a_departed_owners_server_whose_ca_is_revoked(tmp_path):
    site = TwoTiers(tmp_path)
    site.leaf["key_owner"] = "alice@example.com"
    site.succeed("provision")
    site.succeed("compromise", keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    site.succeed("rotate", limit="web1")

    site.report_theft(site.issuing)

    assert "another key_owner" in site.play("rotate", limit="web1").message
    site.leaf["key_owner"] = "bob@example.com"
    site.succeed("rotate", limit="web1")
    assert "stdin: OK" in site.verify_with_crls()


@pytest.mark.full
def test_the_audit_names_a_certificates_own_revocation_before_that_of_its_ca(tmp_path):
    site = TwoTiers(tmp_path)
    certificates = [Path(site.leaf["certificate"]).read_text()]
    options = build_issuer(site.issuing)["authority"]
    site.scene.machine("controller").run("revoked_certificates", certificates=certificates, **options)
    site.report_theft(site.issuing)

    site.play("audit")

    report = (site.fleet.directory / "keyops-audit" / "report.html").read_text()
    assert "www.pem is revoked" in report


def test_a_stray_ban_of_the_root_leaves_a_chain_that_members_trust(tmp_path):
    site = TwoTiers(tmp_path)
    roots = site.fleet.directory / "web1/roots.pem"
    site.leaf["ca_file"] = str(roots)
    site.fleet.hosts["web1"]["keyops_trusted_roots"] = [{"host": "ca1", "certificate": site.root["certificate"]}]
    site.succeed("provision")
    banned_id = compute_key_id(Path(site.root["key"]).read_bytes())
    with SqliteVault(str(site.scene.vault_path)) as vault:
        vault.create({f"freezes/ban/{banned_id}": b"{}"})

    first = site.play("rotate")
    if not first.succeeded:  # the service's CSR may reach the intermediate before its new certificate does
        assert "repeat this run" in first.message
        site.succeed("rotate")

    assert Path(f"{site.root['key']}.{banned_id[:16]}").exists()
    chain = site.leaf["certificate"]
    assert openssl("verify", "-CAfile", str(roots), "-untrusted", chain, chain).endswith(b": OK\n")
