# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A wrong note about a person chooses no file to send, no address, and no certificate to publish."""

import contextlib
import hashlib
import ssl
from dataclasses import replace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from plays import problem_ends
from simulation import pki
from simulation.player import playbooks
from simulation.player.runs import Run
from simulation.runner import Manner

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes, person_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.people import ca_certificates


def connect(site):
    return contextlib.closing(open_vault({"path": str(site.simulation.world.vault_path)}, False))


def read_book(site):
    return {path.name: path.read_text() for path in site.staff.list_waiting("certificates")}


def imitate(text):
    """Return a DER certificate with the same content, and another signer."""
    real = x509.load_pem_x509_certificate(text.encode())
    validity = (real.not_valid_before_utc, real.not_valid_after_utc)
    builder = x509.CertificateBuilder(real.issuer, real.subject, real.public_key(), 1, *validity, list(real.extensions))
    return builder.sign(pki.generate_key(), hashes.SHA256()).public_bytes(serialization.Encoding.DER)


@pytest.mark.parametrize("origin", ["foreign CA", "colleague"])
def test_noted_certificate_neither_enters_the_address_book_nor_removes_one(staff_site, origin):
    person = staff_site.supply()
    source = staff_site.supply() if origin == "colleague" else person
    staff_site.run()
    book = read_book(staff_site)
    with connect(staff_site) as vault:
        noted = person_notes.read_all(vault)[0][person.id]
        (delivery,) = noted.deliveries
        text = book[f"{source.id}_{delivery.keys[0].entry}.pem"]
        der = ssl.PEM_cert_to_DER_cert(text) if origin == "colleague" else imitate(text)
        certificate = key_notes.parse_certificate(delivery.station, der)
        key_notes.add_certificates(vault, [certificate])
        key = replace(delivery.keys[0], key_id=certificate.key_id, digest=hashlib.sha256(der).hexdigest())
        person_notes.add(vault, [noted.with_delivery(replace(delivery, number=2, keys=(key,)))])

    assert "not added to the address book" in staff_site.run().screen
    assert read_book(staff_site) == book


def test_without_receipt_and_known_ca_a_certificate_is_left_out(staff_site, monkeypatch):
    staff_site.supply()
    staff_site.staff.station.install()
    monkeypatch.setattr(ca_certificates, "_ask_issuers", lambda _run: [])  # like an issuer that supplies no root
    roots = []

    def run(added):
        assert not read_book(staff_site)
        site = staff_site.simulation.world.build_site()
        return playbooks.play(site, Run("people", {"keyops_trusted_roots": roots, **added}))

    def list_root(_problem):
        roots.append(staff_site.simulation.world.authority.certificate_path.read_text())

    problem_ends.check("address-book-lacks-certificate", run, "list its root in keyops_trusted_roots", list_root)
    assert len(read_book(staff_site)) == 2


def test_a_damaged_revocation_record_is_a_problem_for_the_address_book(staff_site):
    staff_site.supply()
    world = staff_site.simulation.world
    (records,) = world.authority.certificate_path.parent.glob("ca-records/*")
    damaged = records / "revoked" / "1a.json"
    damaged.parent.mkdir(exist_ok=True)
    damaged.write_text("{")

    def run(added):
        return playbooks.play(world.build_site(), Run("people", added))

    problem_ends.check("address-book-not-compared", run, "backup", lambda _problem: damaged.unlink())


def test_a_ca_on_a_host_vouches_for_the_address_book_of_a_rebuilt_station(staff_site):
    staff_site.simulation.world.is_ca_on_controller = False
    staff_site.supply()
    staff_site.staff.station.install()

    assert staff_site.run().succeeded
    assert len(read_book(staff_site)) == 2


@pytest.mark.full
def test_certificate_without_receipt_is_added_after_the_declared_roots_are_read(staff_site):
    staff_site.supply()
    staff_site.staff.station.install()
    manner = Manner(is_previewed=True, is_repeated=True)

    assert staff_site.run(manner, keyops_trusted_roots=[{"certificate": "undeclared.pem"}]).succeeded
    assert len(read_book(staff_site)) == 2


@pytest.mark.full
def test_rebuilt_station_publishes_no_certificate_for_a_former_address(staff_site):
    person = staff_site.supply()
    staff_site.staff.station.install()
    person.set_addresses("renamed@example.com")

    assert "not added to the address book" in staff_site.run().screen
    assert not read_book(staff_site)


def test_nothing_is_written_after_a_note_in_a_newer_format(staff_site, monkeypatch):
    person = staff_site.supply()
    with connect(staff_site) as vault, monkeypatch.context() as patch:
        noted = person_notes.read_all(vault)[0][person.id]
        patch.setattr(person_notes, "_FORMAT", "keyops-person/99")
        (newer,) = person_notes.add(vault, [noted])
    colleague = staff_site.staff.hire()

    outcome = staff_site.run(**staff_site.order(person, "lost_device"))

    assert not outcome.succeeded and "format of a newer release" in outcome.screen
    assert staff_site.take(colleague)
    with connect(staff_site) as vault:
        assert person_notes.read_all(vault)[0][person.id].revision == newer.revision
