# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each declared CA revokes what its records show for a stolen key."""

from pathlib import Path

import pytest
from cryptography import x509
from issuers.new_fleet import NewFleet, build_issuer
from plays import problem_ends, story
from simulation import pki
from simulation.player.runs import Run


class Site:
    """Two roots on ca1, and a key on web1 that the new one has certified."""

    def __init__(self, directory):
        self.scene = story.Scene(directory)
        (directory / "fleet").mkdir()
        self.fleet = NewFleet(directory / "fleet", "ca1", "web1")
        self.old = self.fleet.declare("ca1", "old", "ca", "self_signed")
        self.new = self.fleet.declare("ca1", "new", "ca", "self_signed")
        self.leaf = self.fleet.declare("web1", "www", "tls_client", build_issuer(self.new, "ca1", days=90))
        for name, variables in self.fleet.hosts.items():
            variables["keyops_audit_paths"] = [str(self.fleet.directory / name)]
        assert self.play("apply").succeeded
        self.stolen = read_certificate(self.leaf["certificate"])
        self.theft = {
            "keyops_compromised_keys": [pki.compute_key_id(self.stolen.public_key())],
            "keyops_reason": "theft",
        }
        old_id = pki.compute_key_id(read_certificate(self.old["certificate"]).public_key())
        self.old_records = self.fleet.directory / "ca1" / "ca-records" / old_id[:16]
        self.theft["keyops_audit_exclude"] = [str(self.old_records)]

    def play(self, playbook, **variables):
        vault = {"path": str(self.scene.vault_path), "create": True}
        return self.fleet.play(Run(playbook, variables), keyops_vault=vault, keyops_audit_crypttab="")

    def compromise(self, added):
        return self.play("compromise", **self.theft, **added)

    def certify_unnoticed(self):
        """Have the old root certify the key, so that only its records know of that. Return the record."""
        csr = Path(self.leaf["key"]).with_suffix(".csr").read_text()
        options = build_issuer(self.old)["authority"]
        self.scene.machine("controller").run("signed_certificates", requests=[csr], **options)
        (record,) = self.old_records.glob("issued/*.pem")
        return record

    def is_on_old_crl(self, certificate):
        crl = x509.load_pem_x509_crl((self.old_records / "crl.pem").read_bytes())
        return certificate.serial_number in [entry.serial_number for entry in crl]


def read_certificate(path):
    return x509.load_pem_x509_certificate(Path(path).read_bytes())


@pytest.fixture(name="site")
def _site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Site(tmp_path)


def test_another_ca_revokes_what_only_its_records_show_once_it_can_read_them(site):
    record = site.certify_unnoticed()
    content = record.read_bytes()
    record.write_text("damaged")

    problem_ends.check(
        "stolen-key-not-fully-revoked", site.compromise, record.name, lambda _problem: record.write_bytes(content)
    )

    assert site.is_on_old_crl(read_certificate(record))
    assert str(site.old_records / "crl.pem") in site.compromise({}).screen.partition("CRLs to publish")[2]


def test_another_ca_that_fails_is_a_problem(site):
    certificate = read_certificate(site.certify_unnoticed())
    crl = site.old_records / "crl.pem"
    crl.unlink(missing_ok=True)
    crl.mkdir()

    problem_ends.check("ca-not-asked-to-revoke", site.compromise, "Correct that", lambda _problem: crl.rmdir())

    assert site.is_on_old_crl(certificate)
