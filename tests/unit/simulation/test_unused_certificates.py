# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""``apply`` prints a command that revokes the certificates for names that a host has given up, and no others."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from simulation import pki
from simulation.player.runs import Run


class Site:
    """A host with a TLS key for two names."""

    def __init__(self, simulation):
        self.simulation = simulation
        self.host = simulation.world.add_host("www")
        self.item = self.host.items["www"]
        self.item["request"]["subject_alt_name"] = ["DNS:www.example.com", "DNS:old.example.com"]
        assert not self.apply()

    def apply(self, **variables) -> list[str]:
        """Return the fingerprints in the printed command."""
        outcome = self.simulation.run(Run("apply", variables))
        assert outcome.succeeded, outcome.message
        printed = re.search(r"keyops_unused_certificates=([0-9a-f,]+)", outcome.screen + " ".join(outcome.warnings))
        return printed[1].split(",") if printed else []

    def revoke(self, digests):
        variables = {"keyops_unused_certificates": ",".join(digests), "keyops_reason": "unused"}
        return self.simulation.run(Run("compromise", variables))

    def read_certificate(self) -> x509.Certificate:
        return x509.load_pem_x509_certificate(Path(self.item["certificate"]).read_bytes())

    def rotate(self) -> list[str]:
        return self.apply(keyops_rotate_key_ids=[pki.compute_key_id(self.read_certificate().public_key())])


@pytest.fixture
def site(simulation) -> Site:
    return Site(simulation)


def list_digests(*certificates: x509.Certificate) -> list[str]:
    return sorted(certificate.fingerprint(hashes.SHA256()).hex() for certificate in certificates)


@pytest.mark.parametrize("is_key_gone", [False, True])
def test_an_absent_item_leaves_the_certificates_of_all_its_keys_unused(site, is_key_gone):
    first = site.read_certificate()
    assert not site.rotate()
    second = site.read_certificate()
    if is_key_gone:
        site.host.delete_key(site.item["key"])
    site.item["state"] = "absent"

    digests = site.apply()

    assert digests == list_digests(first, second)
    assert site.revoke(digests).succeeded
    assert site.simulation.state.revoked == {first.serial_number, second.serial_number}
    assert not site.apply()


@pytest.mark.parametrize("is_rotated", [False, True])
def test_a_dropped_name_is_revoked_and_the_key_in_use_stays(site, is_rotated):
    former = site.read_certificate()
    site.item["request"]["subject_alt_name"].pop()

    digests = site.rotate() if is_rotated else site.apply()

    assert digests == list_digests(former)
    present = site.read_certificate()
    for _repetition in range(2):
        assert site.revoke(digests).succeeded
        assert site.simulation.state.revoked == {former.serial_number}
    assert not site.apply() and site.read_certificate() == present
    assert site.simulation.run(Run("status")).succeeded


def test_a_key_whose_removal_is_refused_stays_in_use(simulation):
    simulation.owes_first_proofs = False
    item = simulation.world.add_host("mail").items["mail"]
    assert simulation.run(Run("apply")).succeeded
    (digest,) = list_digests(x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()))
    item["state"] = "absent"

    for playbook in ("rotate", "apply"):
        outcome = simulation.run(Run(playbook))
        assert "keyops_unused_certificates" not in outcome.screen + " ".join(outcome.warnings)

    assert not outcome.succeeded
    assert not simulation.run(Run("compromise", {"keyops_unused_certificates": digest, "keyops_reason": "x"})).succeeded
    assert not simulation.state.revoked


def test_a_certificate_in_use_or_an_unknown_one_is_refused(site):
    assert "may still be installed on host1" in site.revoke(list_digests(site.read_certificate())).message
    assert "has no certificate with the fingerprint" in site.revoke(["0" * 64]).message
    assert "is not a SHA-256 fingerprint" in site.revoke(["www.pem"]).message
    assert not site.simulation.state.revoked


def test_an_added_name_and_an_issuer_that_cannot_revoke_cause_no_advice(site):
    site.item["request"]["subject_alt_name"].append("DNS:new.example.com")
    assert not site.apply()

    site.item.update(state="absent", issuer=False)
    assert not site.apply()
