# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A CRL is withheld while the CA's records lack a revocation that the vault notes, and each remedy ends that."""

from __future__ import annotations

import contextlib
import datetime
import re
import shutil
import ssl
from pathlib import Path
from unittest import mock

import pytest
from faults.outside import key_id
from issuers.authorities import authority, create_csr, signed_by_openssl, verify_with_openssl
from plays import host_side, story
from rotation.estate import Estate
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.filter.revocation_offers import revocation_offers
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.ca.crl import Crl
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import revocation_outcomes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import certificate_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

CREATED = "New records of a CA"
WITHHELD = "No CRL is signed"


class Site:
    """One host, and a CA that the controller uses directly or through its modules, as if it were on another host."""

    def __init__(self, folder):
        self.scene = story.Scene(folder)
        self.host = self.scene.machine("web1")
        self.controller = self.scene.machine("controller")
        self.ca = authority(folder / "ca", days=900)
        self.estate = Estate(self.scene, self.host, self.ca)
        self.settings = self.estate.issuer["authority"]
        self.records = self.ca.folder / "ca-records"
        self.roles = Roles(self.host)

    def item(self, name):
        return self.estate.item(name, algorithm="ec-p256")

    def provision(self, name, check_mode=False):
        """Return the text of the run's messages."""
        options = {"keys": [self.item(name)], "issuer": self.estate.issuer, "key_owner": "web1"}
        with messages.hold() as found:
            self.host.run("provision", check_mode, **options)
        return " ".join(message.format() for message in found)

    def rotate(self, name, **options):
        return self.roles.rotate([self.item(name)], issuer=self.estate.issuer, key_owner="web1", **options)

    def read(self, name):
        return Path(self.item(name)["certificate"]).read_text()

    def refresh(self, **options):
        return self.controller.run("revoked_certificates", **self.settings, **options)

    def compromise(self, name):
        """Do what the playbook does when no host uses the key, in a run of its own, and return the report."""
        with contextlib.closing(run_logins.RunMemory()) as memory, mock.patch.object(run_logins, "_run", memory):
            return self._ban_and_revoke(name)

    def _ban_and_revoke(self, name):
        options = {"key_ids": [key_id(Path(self.item(name)["key"]))], "reason": "a test", "recovery_groups": []}
        plan = self.controller.run("key_compromise", **options)
        offer = {"certificates": plan["to_revoke"] + plan["to_confirm"], "reason": "keyCompromise"}
        result = self.controller.run("issuer_revocation", issuer=self.estate.issuer, **offer)
        rows = revocation_outcomes.merge([{"certificates": offer["certificates"], "result": result}])
        return self.controller.run("key_compromise", revoked=rows, **options)

    def forge_note(self, certificate):
        der = ssl.PEM_cert_to_DER_cert(certificate)
        with open_vault({"backend": "sqlite", "path": str(self.scene.vault_path)}) as vault:
            key_notes.add_certificates(vault, [key_notes.parse_certificate("web1", der)])
            key_notes.add_revocations(vault, {canonical.hash_bytes(der): "issuer"})

    def find_crl(self):
        return next(self.records.glob("*/crl.pem"), None)

    def is_revoked(self, name):
        said = verify_with_openssl(self.ca.certificate, self.read(name), "-crl_check", "-CRLfile", self.find_crl())
        assert "OK" in said or "certificate revoked" in said, said
        return "OK" not in said


@pytest.fixture(name="site")
def _site(tmp_path):
    return Site(tmp_path)


@pytest.fixture(name="lost")
def _lost(site, tmp_path):
    """A site whose key ``stolen`` was revoked, and whose records then moved to ``backup``."""
    site.provision("stolen")
    assert not site.compromise("stolen")["left"]
    site.records.rename(tmp_path / "backup")
    return site


def pass_time(monkeypatch, days):
    later = times.now() + datetime.timedelta(days=days)
    monkeypatch.setattr(times, "now", lambda: later)


def test_new_records_are_announced_once(site):
    assert f"{CREATED} would be created" in site.provision("www", check_mode=True) and not site.records.exists()
    assert f"{CREATED} were created" in site.provision("www")
    assert CREATED not in site.provision("mail")

    shutil.rmtree(site.records)
    order = {"key_ids": [key_id(Path(site.item("www")["key"]))]}
    for check_mode in (True, False):
        site.rotate("www", check_mode=check_mode, **order)
        assert CREATED in " ".join(site.roles.warnings)
    shutil.rmtree(site.records)
    for check_mode in (True, False):
        assert CREATED in " ".join(site.refresh(check_mode=check_mode)["warnings"])


def test_the_ca_issues_and_nothing_signs_a_crl(lost, reported):
    serial = host_side.openssl("x509", "-noout", "-serial", stdin=lost.read("stolen").encode())[7:-1].decode()
    named = f"serial {int(serial, 16):x} (CN=www)"
    for check_mode in (True, False):
        with pytest.raises(HostFailed, match=re.escape(named)) as failure:
            lost.refresh(check_mode=check_mode)
        assert failure.value.result["error_class"] == "StateError" and lost.records.exists() != check_mode

    shutil.rmtree(lost.records)
    assert named in lost.provision("www") and lost.read("www")
    with pytest.raises(HostFailed, match=WITHHELD):
        lost.refresh(vault=None)

    shutil.rmtree(lost.records)
    csr = Path(lost.item("www")["request"]["path"]).read_text()
    reported.clear()
    signed = lost.controller.run("signed_certificates", requests=[csr], **lost.settings)
    assert signed["results"][0]["issued"] and any(
        message.id == "forgotten-revocation" and named in message.cause for message in reported
    )
    assert len(list(lost.records.glob("*/issued/*"))) == 1

    before = lost.read("www")
    rotated = lost.rotate("www", key_ids=[key_id(Path(lost.item("www")["key"]))])
    assert WITHHELD in str(rotated) and lost.read("www") != before
    assert lost.find_crl() is None and not list(lost.records.glob("*/revoked/*"))


@pytest.mark.parametrize("remedy", ["backup", "published", "compromise", "module"])
def test_each_remedy_revokes_the_certificate_again(lost, tmp_path, remedy):
    assert WITHHELD in lost.provision("www")
    if remedy == "backup":
        shutil.copytree(tmp_path / "backup", lost.records, dirs_exist_ok=True)
    elif remedy == "published":
        shutil.copy(next(tmp_path.glob("backup/*/crl.der")), lost.ca.folder)
    elif remedy == "compromise":
        assert not lost.compromise("stolen")["left"]
    else:
        lost.refresh(certificates=[path.read_text() for path in lost.records.glob("*/noted/*.pem")])
    assert not lost.rotate("www").get("failed")
    assert lost.is_revoked("stolen") and not lost.is_revoked("www")


@pytest.mark.parametrize("module", ["revoked_certificates", "issuer_revocation"])
def test_a_modules_revocation_is_restored_only_from_the_published_crl(site, module):
    site.provision("www")
    csr = create_csr(site.host.folder, "laptop", "keyUsage=critical,digitalSignature")
    unknown_to_the_vault = signed_by_openssl(site.ca, csr)
    options = site.settings if module == "revoked_certificates" else {"issuer": site.estate.issuer}
    site.controller.run(module, certificates=[unknown_to_the_vault], reason="keyCompromise", **options)
    published = site.find_crl().read_bytes()
    shutil.rmtree(site.records)

    with pytest.raises(HostFailed, match=WITHHELD):
        site.refresh()
    assert site.find_crl() is None and not list(site.records.glob("*/revoked/*"))

    (site.ca.folder / "published.crl").write_bytes(published)
    check = ("-crl_check", "-CRLfile", site.refresh()["crl"])
    assert "certificate revoked" in verify_with_openssl(site.ca.certificate, unknown_to_the_vault, *check)


def test_the_other_certificates_of_a_compromised_key_are_noted_too(site):
    site.provision("www")
    csr = Path(site.item("www")["request"]["path"]).read_text()
    (second,) = site.controller.run("signed_certificates", requests=[csr], **site.settings)["results"]
    site.refresh(certificates=[second["issued"]], reason="keyCompromise")
    shutil.rmtree(site.records)
    with pytest.raises(StateError, match=WITHHELD):
        site.refresh(certificates=[second["issued"]])
    site.refresh(certificates=[site.read("www")])
    assert site.is_revoked("www")


def test_an_outdated_backup_is_completed_from_the_published_crl(site, tmp_path):
    site.provision("stolen")
    shutil.copytree(site.records, tmp_path / "backup")
    site.compromise("stolen")
    shutil.copy(site.find_crl(), tmp_path / "published")
    shutil.rmtree(site.records)
    (tmp_path / "backup").rename(site.records)
    assert WITHHELD in str(site.rotate("www"))
    with pytest.raises(HostFailed, match=WITHHELD):
        site.refresh()
    shutil.copy(tmp_path / "published", site.ca.folder)
    assert site.refresh()["changed"] and site.is_revoked("stolen")


def test_an_idle_rotation_names_the_revocation_that_missing_records_lack(lost):
    with pytest.raises(HostFailed, match=WITHHELD):
        lost.refresh(create_crl=False)
    shutil.rmtree(lost.records)
    assert WITHHELD in str(lost.rotate("www", check_mode=True))
    assert not lost.records.exists()


def test_missing_records_are_a_problem_once_the_ca_has_had_a_crl(site, tmp_path, reported, monkeypatch):
    monkeypatch.setattr(Estate, "issuer", {"authority": {**site.settings, "crl_url": "http://pki.example.com/ca.crl"}})
    site.provision("www")
    site.records.rename(tmp_path / "backup")
    site.rotate("www")
    assert {message.id for message in reported} == {"missing-ca-records"} and site.find_crl() is None

    reported.clear()
    (tmp_path / "backup").rename(site.records)
    assert not site.rotate("www").get("failed") and not reported


def test_a_mistyped_issuer_is_asked_to_confirm():
    issuers = [{"authority": {}}, {"authorty": {}}, {"acme": {}}]
    offers = revocation_offers(issuers, ["new"], ["noted"], "keyCompromise")
    assert [offer["certificates"] for offer in offers] == [["new", "noted"], ["new", "noted"], ["new"]]


def test_compromise_does_not_report_what_only_the_vault_notes(site):
    for name in ("first", "second"):
        site.provision(name)
        site.compromise(name)
    shutil.rmtree(site.records)

    report = site.compromise("first")
    assert report["left"] and "Revoked:" not in report["lines"] and WITHHELD in " ".join(report["lines"])
    assert "A CA withholds its CRL, so 1 certificate(s) are still valid" in " ".join(report["left"])
    assert "retire_host" not in " ".join(report["lines"]), "repeating it would retire a host that was rebuilt"
    assert site.find_crl() is None
    for name in ("second", "first"):
        report = site.compromise(name)
        assert not report["left"] and "Revoked:" in report["lines"] and site.is_revoked(name)
        assert f"  {site.find_crl()}" in report["lines"]


def test_a_forged_note_revokes_nothing_and_can_be_dismissed(site):
    site.provision("www")
    site.forge_note(site.read("www"))
    with pytest.raises(HostFailed, match=r"rename that file to SERIAL\.dismissed"):
        site.refresh(crl_days=7)
    (noted,) = site.records.glob("*/noted/*.pem")
    noted.rename(noted.with_suffix(".dismissed"))
    assert site.refresh(crl_days=7)["changed"] and not site.is_revoked("www")
    assert not site.compromise("www")["left"] and site.is_revoked("www")


def test_notes_of_expired_and_foreign_certificates_withhold_nothing(lost, tmp_path, monkeypatch):
    (tmp_path / "other").mkdir()
    namesake = authority(tmp_path / "other" / "ca", days=900)
    assert lost.controller.run("revoked_certificates", key=str(namesake.key), certificate=str(namesake.certificate))
    lost.forge_note(lost.ca.certificate.read_text())
    with pytest.raises(HostFailed):
        lost.refresh()
    pass_time(monkeypatch, 366)
    assert lost.refresh()["changed"]


def test_the_same_notes_are_read_again_only_for_a_due_crl(site, monkeypatch):
    site.provision("stolen")
    site.compromise("stolen")
    assert not site.refresh()["changed"]
    monkeypatch.setattr(certificate_standing, "list_noted_as_revoked", pytest.fail)
    site.provision("www")
    assert not site.rotate("www").get("failed")
    site.controller.calls.clear()
    assert not site.refresh(create_crl=False)["changed"] and len(site.controller.calls) == 1


def kill_compromise_before_its_crl(site):
    site.provision("stolen")
    with mock.patch.object(Crl, "write", side_effect=KeyboardInterrupt), pytest.raises(KeyboardInterrupt):
        site.compromise("stolen")


@pytest.mark.parametrize("publish", [Site.refresh, lambda site: site.provision("www")], ids=["refresh", "issuance"])
def test_the_run_that_publishes_a_killed_runs_revocation_notes_it(site, publish):
    kill_compromise_before_its_crl(site)
    assert "whose revocation the vault did not know" in str(publish(site))
    assert site.is_revoked("stolen")

    shutil.rmtree(site.records)
    with pytest.raises(HostFailed, match=WITHHELD):
        site.refresh()


def test_an_imported_revocation_is_noted_for_the_status(site, tmp_path):
    kill_compromise_before_its_crl(site)
    records_copy = shutil.copytree(site.records, tmp_path / "other-records")
    published = host_side.run_flow("revoked_certificates", **{**site.settings, "records": str(records_copy)})
    shutil.copy(published.extra["crl"], site.ca.folder / "published.crl")
    for path in [*site.records.glob("*/revoked/*"), *site.records.glob("*/crl.pem")]:
        path.unlink()

    assert "1 revocation(s) imported" in str(site.refresh())

    with open_vault({"backend": "sqlite", "path": str(site.scene.vault_path)}) as vault:
        assert certificate_standing.has_revocations(vault)


def test_a_ca_cannot_have_the_certificate_of_another_noted(site, tmp_path):
    kill_compromise_before_its_crl(site)
    (revoked,) = site.records.glob("*/revoked")
    other = authority(tmp_path / "other")
    options = {"key": str(other.key), "certificate": str(other.certificate)}
    crl = Path(site.controller.run("revoked_certificates", **options)["crl"])
    shutil.copytree(revoked, crl.with_name("revoked"), dirs_exist_ok=True)

    assert site.controller.run("revoked_certificates", **options)["serials"]
    with open_vault({"backend": "sqlite", "path": str(site.scene.vault_path)}) as vault:
        assert not certificate_standing.has_revocations(vault)
