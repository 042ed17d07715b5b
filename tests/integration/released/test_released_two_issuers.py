# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A firm with two issuers upgrades from 1.4.0, which kept no receipts (tests/released/write_two_issuers.py)."""

from __future__ import annotations

import contextlib
import hashlib
import re
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from plays import story
from simulation import pki
from simulation.player.runs import Outcome

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes, person_notes

from .recordings import Load, Recording
from .stations import list_on_station, read_certificates

pytestmark = pytest.mark.parametrize("scenarios", ["0221bc5"], indirect=True)

FORMER_ADDRESS = "berg@example.com"
NEW_ADDRESS = "roth@example.com"
REFUSAL = "was not added to the address book, because no receipt, issuer or trusted root vouches for it"


@pytest.fixture(name="old")
def _old(load: Load) -> Recording:
    """Provide the scenario after anna has taken the file for her new address."""
    old = load("person-two-issuers")
    for path in (*list_on_station(old, "files"), *list_on_station(old, "pages")):
        path.unlink()
    return old


def trust_external_root(old: Recording) -> None:
    old.facts["shared"]["keyops_trusted_roots"] = [str(old.directory / "external-root/ca.pem")]


def read_pem(path: Path) -> x509.Certificate:
    return x509.load_pem_x509_certificate(path.read_bytes())


def read_published(old: Recording, entry: str = "smime_encryption") -> x509.Certificate:
    return read_pem(old.directory / f"station/state/people/certificates/anna_{entry}.pem")


def get_address(certificate: x509.Certificate) -> str:
    names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    (address,) = names.get_values_for_type(x509.RFC822Name)
    return address


def run_people(old: Recording, **variables: object) -> Outcome:
    """Run ``people``, which may fail only for a certificate that the address book lacks."""
    outcome = old.try_play("people", **variables)
    assert not outcome.has_failed_task, outcome.message
    expected = {"address-book-lacks-certificate"} if REFUSAL in outcome.screen else set()
    assert {problem.id for problem in outcome.problems} == expected
    return outcome


def deliver_history(old: Recording, reason: str) -> tuple[set[x509.Certificate], str]:
    """Order anna's keys for another device, and return the certificates in its file and the last run's output."""
    order = {"keyops_people_add_device": "anna", "keyops_reason": reason}
    earlier_files = set(list_on_station(old, "files"))
    request_id = run_people(old, **order).artifacts["keyops_result"]["request_id"]
    old.approve(request_id, "anna")
    output = run_people(old, **order).output
    certificates = set()
    for file in set(list_on_station(old, "files")) - earlier_files:
        certificates |= read_certificates(old, file)
    return certificates, output


def forge_delivery(old: Recording) -> None:
    """Note a delivery whose certificate imitates the published one, with another key and signer."""
    real = read_published(old)
    key = pki.generate_key()
    validity = (real.not_valid_before_utc, real.not_valid_after_utc)
    builder = x509.CertificateBuilder(real.issuer, real.subject, key.public_key(), 1, *validity, list(real.extensions))
    der = builder.sign(key, hashes.SHA256()).public_bytes(Encoding.DER)
    with contextlib.closing(story.open_vault(old.facts["shared"]["keyops_vault"], False)) as vault:
        anna = person_notes.read_all(vault)[0]["anna"]
        delivery = anna.deliveries[-1]
        note = key_notes.parse_certificate(delivery.station, der)
        key_notes.add_certificates(vault, [note])
        (delivered,) = [key for key in delivery.keys if key.entry == "smime_encryption"]
        forged = replace(delivered, key_id=note.key_id, digest=hashlib.sha256(der).hexdigest())
        person_notes.add(vault, [anna.with_delivery(replace(delivery, number=anna.next_number, keys=(forged,)))])


def test_the_former_certificate_stays_published_with_a_problem_until_the_root_is_listed(old: Recording) -> None:
    output = run_people(old, keyops_strict=True).message
    assert re.search(f"{REFUSAL}.*The former certificate stays published.*keyops_trusted_roots", output, re.DOTALL)
    assert get_address(read_published(old)) == FORMER_ADDRESS
    assert get_address(read_published(old, "smime_signing")) == NEW_ADDRESS

    trust_external_root(old)
    assert "not added" not in old.play("people").output
    assert get_address(read_published(old)) == NEW_ADDRESS
    assert not old.play("people").changed


def test_the_problem_claims_no_former_certificate_if_none_is_published(old: Recording) -> None:
    for path in list_on_station(old, "certificates"):
        path.unlink()
    output = run_people(old).message
    assert REFUSAL in output
    assert "stays published" not in output


def test_listing_the_root_completes_the_file_of_a_history(old: Recording) -> None:
    intermediate = read_pem(old.directory / "external-intermediate/ca.pem")
    incomplete, output = deliver_history(old, "a tablet")
    assert "leaves out the CA certificate CN=external-intermediate" in output
    assert intermediate not in incomplete

    trust_external_root(old)
    complete, output = deliver_history(old, "the tablet again")
    assert "leaves out" not in output
    assert intermediate in complete
    encrypting = [certificate for certificate in complete if certificate.issuer == intermediate.subject]
    assert set(map(get_address, encrypting)) == {FORMER_ADDRESS, NEW_ADDRESS}


@pytest.mark.parametrize("is_root_listed", [False, True])
def test_a_forged_note_is_refused_with_two_issuers(old: Recording, is_root_listed: bool) -> None:
    trust_external_root(old)
    old.play("people")
    genuine = read_published(old)
    if not is_root_listed:
        del old.facts["shared"]["keyops_trusted_roots"]
    forge_delivery(old)

    assert REFUSAL in run_people(old).message
    assert read_published(old) == genuine
