# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks continue what a release stored about a person (tests/released/write_people.py)."""

from __future__ import annotations

import pytest
from cryptography import x509
from faults import outside
from simulation import pki

from .recordings import SINCE_1_4, Load
from .stations import is_for_signing, list_issued, list_on_station, list_revoked, read_certificates

pytestmark = SINCE_1_4


@pytest.mark.parametrize("state", ["waiting", "taken", "renamed", "ordered", "recovered", "departed"])
def test_an_upgrade_issues_revokes_and_withdraws_nothing(load: Load, state: str) -> None:
    old = load(f"person-{state}")
    before = (list_issued(old), list_revoked(old), list_on_station(old, "*"))
    old.play("people")
    assert (list_issued(old), list_revoked(old), list_on_station(old, "*")) == before
    assert not old.play("people").changed


def test_certificates_are_published_once_a_waiting_file_is_taken(load: Load) -> None:
    old = load("person-waiting")
    for path in list_on_station(old, "*"):
        path.unlink()
    old.play("people")
    published = {x509.load_pem_x509_certificate(path.read_bytes()) for path in list_on_station(old, "certificates")}
    assert published == list_issued(old)


def test_delivered_keys_are_renewed_when_they_are_due(load: Load) -> None:
    old = load("person-taken")
    released = list_issued(old)
    old.advance_clock(days=15)
    old.play("people")
    (file,) = list_on_station(old, "files")
    assert len(read_certificates(old, file) - released) == 2
    assert not list_revoked(old)


@pytest.mark.parametrize("state", ["unpacked", "unreleased"])
def test_an_interrupted_delivery_is_finished_with_its_keys(load: Load, state: str) -> None:
    old = load(f"person-{state}")
    released = list_issued(old)
    old.play("people")
    (file,) = list_on_station(old, "files")
    assert read_certificates(old, file) == released
    assert not list(old.directory.glob("station/state/people/work/*/*.key"))


def test_held_requests_are_fetched_and_not_submitted_again(load: Load) -> None:
    old = load("person-held")
    key_ids = set(map(outside.key_id, old.directory.glob("station/state/people/work/*/*.key")))
    old.play("people")
    (file,) = list_on_station(old, "files")
    assert {pki.compute_key_id(certificate.public_key()) for certificate in read_certificates(old, file)} == key_ids
    assert len(list(old.directory.glob("queueing-ca/queue/*.csr"))) == 2


def test_an_open_order_delivers_the_history_after_its_approval(load: Load) -> None:
    old = load("person-ordered")
    issued = list_issued(old)
    (lost,) = [certificate for certificate in list_revoked(old) if not is_for_signing(certificate)]
    waiting = set(list_on_station(old, "files"))
    old.approve(old.facts["request_id"], "anna")
    old.play("people", **old.facts["order"])
    (history,) = set(list_on_station(old, "files")) - waiting
    assert lost in read_certificates(old, history)
    assert list_issued(old) == issued


def test_a_finished_order_does_not_start_again(load: Load) -> None:
    old = load("person-recovered")
    before = (list_issued(old), list_revoked(old))
    old.play("people", **old.facts["order"])
    assert (list_issued(old), list_revoked(old)) == before


def test_the_pending_revocation_of_a_resend_spares_the_decryption_key(load: Load) -> None:
    old = load("person-unrevoked-resend")
    (signing,) = filter(is_for_signing, list_issued(old))
    old.play("people")
    assert list_revoked(old) == {signing}


@pytest.mark.parametrize(("cause", "reason"), [("lost_device", "keyCompromise"), ("departure", "cessationOfOperation")])
def test_a_run_without_an_order_finishes_pending_revocations(load: Load, cause: str, reason: str) -> None:
    old = load(f"person-unrevoked-{cause}")
    released = list_issued(old)
    old.play("people")
    assert list_revoked(old) == released
    crl = x509.load_pem_x509_crl(old.find_crl().read_bytes())
    assert {entry.extensions.get_extension_for_class(x509.CRLReason).value.reason.value for entry in crl} == {reason}


def test_a_departed_person_returns_with_new_keys(load: Load) -> None:
    old = load("person-departed")
    released = list_issued(old)
    del old.facts["hosts"]["station"]["keyops_people"][0]["left"]
    old.play("people")
    (file,) = list_on_station(old, "files")
    assert len(read_certificates(old, file) - released) == 2
    assert list_revoked(old) == released


def test_a_departure_by_address_covers_former_addresses_and_owners(load: Load) -> None:
    old = load("person-renamed")
    outcome = old.play("compromise", succeeds=False, keyops_departed_owner="roth@example.com", keyops_reason="resigned")
    assert [problem.id for problem in outcome.problems] == ["key-holder-not-searched"]  # the inventory lacks desk1
    assert list_revoked(old) == list_issued(old)
