# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the playbooks do about a key that is no longer fit to be current."""

import contextlib
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from issuers.mail_office import HOST, PERSON, MailOffice
from plays import problem_ends
from simulation import pki, staff
from simulation.player.runs import Run
from simulation.runner import Manner
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.issuer_kinds.authority_issuer import (
    AuthorityIssuer,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import destroyed_archives, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="office")
def _office(simulation):
    return MailOffice(simulation, PERSON, ca_host=None)


def open_writable(office):
    return open_vault({"path": str(office.world.vault_path)})


def destroy_archive(office):
    key_id = office.read_key_id()
    with open_writable(office) as vault:
        destroyed_archives.mark(vault, [key_id], "0" * 64)
        vault.destroy([paths.sealed_key(record.sealed_key) for record in records.read_valid(vault, [key_id])[key_id]])


@pytest.mark.parametrize("lose_archive", [MailOffice.write_off, destroy_archive])
def test_a_key_without_archive_is_replaced_and_unpublished(office, lose_archive):
    office.supply()
    lose_archive(office)
    assert "Deliver new keys to anna" in office.succeed("status").screen
    assert office.succeed("people", check_mode=True).changed and office.certificate_path.exists()

    office.succeed("people")

    assert not office.certificate_path.exists()
    assert office.take_files() == 1
    assert office.read_status()["delivered"]["counts"]["valid"] == 1


@contextlib.contextmanager
def issue_signing_certificates(office):
    """Switch to a CA whose profile wrongly allows signing for a while, and yield the list of what it issues."""
    authority = office.world.authority
    issued = []

    def issue_dual_use(_issuer, orders, _context):
        (order,) = orders
        reply = authority.issue_dual_use("Anna", x509.load_pem_x509_csr(order["request"].encode()).public_key())
        issued.append(x509.load_pem_x509_certificate(reply))
        return {"results": [{"issued": reply.decode(), "issued_by": None, "error": None}]}

    office.variables["keyops_issuer"] = {
        "authority": {
            "key": str(authority.key_path),
            "certificate": str(authority.certificate_path),
            "days": 90,
            "crl_url": False,
        }
    }
    with mock.patch.object(AuthorityIssuer, "issue", issue_dual_use):
        yield issued


@pytest.mark.parametrize("holder", [PERSON, HOST])
def test_a_key_that_the_ca_certifies_for_signing_is_frozen_and_replaced(simulation, holder):
    office = MailOffice(simulation, holder, ca_host=None)
    authority = simulation.world.authority
    with issue_signing_certificates(office) as issued:
        first, second = [office.play("provision" if holder == HOST else "people") for _run in range(2)]

    (certificate,) = issued
    key_id = pki.compute_key_id(certificate.public_key())
    assert not first.succeeded and not second.succeeded
    assert f"keyops_compromised_keys={key_id}" in first.screen
    status = office.read_status()
    assert status["alarms"] and f"{certificate.serial_number:x}" in str(status["freezes"]).lower()

    if holder == PERSON:
        (note,) = {remedy["path"] for remedy in second.remedies if remedy["action"] == "remove_file"}
        Path(note).unlink()
    else:
        office.succeed("rotate", keyops_rotate_key_ids=[key_id])
        assert "Keep mail1:" in office.play("compromise", keyops_compromised_keys=key_id, keyops_reason="signs").message
    office.run_nightly()

    assert office.read_key_id() != key_id
    assert authority.read_crl().get_revoked_certificate_by_serial_number(certificate.serial_number)
    assert not list(office.outbox.rglob("*.key"))


def test_a_successor_that_the_ca_certifies_for_signing_is_never_used(simulation):
    office = MailOffice(simulation, HOST, ca_host=None)
    office.supply()
    with issue_signing_certificates(office) as issued:
        assert "ALARM" in office.play("rotate").screen
    (certificate,) = issued

    refused = office.play("rotate")
    assert "is frozen" in refused.message
    (path,) = {remedy["path"] for remedy in refused.remedies if "path" in remedy}
    Path(path).unlink()
    office.run_nightly()

    office.read_certificate().verify_directly_issued_by(simulation.world.authority.certificate)
    assert office.read_certificate().public_key() != certificate.public_key()


@pytest.mark.parametrize(("receiver", "is_evidence"), [("mail1", True), ("ca1", False)])
def test_a_signing_certificate_of_a_delivered_key_counts_only_from_its_station(office, receiver, is_evidence):
    office.supply()
    reply = office.world.authority.issue_dual_use("Anna", office.read_certificate().public_key())
    der = x509.load_pem_x509_certificate(reply).public_bytes(pki.DER)
    with open_writable(office) as vault:
        key_notes.add_certificates(vault, [key_notes.parse_certificate(receiver, der)])

    assert ("ALARM" in office.succeed("people").screen) == is_evidence

    assert office.certificate_path.exists() != is_evidence
    assert bool(office.read_status()["freezes"]) == is_evidence
    assert office.take_files() == int(is_evidence)


@pytest.mark.parametrize("kind", ["authority", "self_signed"])
def test_only_people_with_a_former_ca_are_named_and_moved(office, kind):
    office.variables["keyops_people_keys"] = [{"purpose": "smime_signing", "algorithm": "ec-p256"}]
    office.supply()
    if kind == "self_signed":
        office.variables["keyops_issuer"] = kind
        office.variables["keyops_audit_accepted"] = staff.accept_unrevocable(times.now())
    else:
        office.add_ca("second")
    office.variables["keyops_people"].append({"id": "ben", "name": "Ben", "email": "ben@example.com"})

    assert "former CA (1): anna" in office.run_nightly().screen
    status = office.read_status()
    assert status["delivered"]["former_ca"] == ["anna"]
    assert "keyops.lifecycle.people -e keyops_rotate_before=" in str(status["next"])
    assert not office.succeed("people", keyops_rotate_before="2020-01-01T00:00:00Z").changed

    assert "former CA" not in office.succeed("people", keyops_rotate_before=times.format_time(times.now())).screen
    assert office.take_files() == 1
    assert office.read_status()["delivered"]["former_ca"] == []


@pytest.mark.parametrize("ca_host", [None, "ca1"])
def test_a_renewal_waits_for_an_expiring_ca_but_a_joiner_does_not(simulation, ca_host):
    office = MailOffice(simulation, PERSON, ca_host)
    ca = office.add_ca("short", days=90)
    office.supply()
    office.world.clock.advance(days=70)
    office.variables["keyops_people"].append({"id": "ben", "name": "Ben", "email": "ben@example.com"})

    assert "anna: a certificate is due, but its renewal waits" in office.succeed("people").screen
    assert office.take_files() == 1

    office.world.clock.advance(days=10)

    accepted = []
    if ca_host:  # the CA's host is asked, and reports its own certificate too
        problems = office.play("people").problems
        assert {problem.id for problem in problems} == {"overdue-issuing-ca", "renewal-for-people-overdue"}
        today = times.now().date().isoformat()
        accepted.append({"id": "overdue-issuing-ca", "place": ca["certificate"], "reason": "a test", "expires": today})

    def run(added):
        return office.play("people", keyops_audit_accepted=accepted + added.get("keyops_audit_accepted", []))

    def renew_ca(_problem):
        accepted.clear()
        office.succeed("rotate", "ca1")

    problem_ends.check("renewal-for-people-overdue", run, "Renew", renew_ca)
    assert office.take_files() == 1


def test_the_replacement_of_a_written_off_key_keeps_all_promises(staff_site):
    simulation = staff_site.simulation
    person = staff_site.supply()
    for agent in simulation.world.office.list_current():
        agent.has_keys = False
    agents.report_lost_agents(simulation, replaces=True)
    simulation.list_archived_keys()[0].is_loss_accepted = True
    assert simulation.run(Run("agents", {"keyops_write_off": person.id, "keyops_reason": "quorum lost"})).succeeded

    assert staff_site.run(Manner(is_previewed=True, is_repeated=True)).succeeded

    (parcel,) = staff_site.take(person)
    assert [key.signs for key in staff_site.list_keys(parcel)] == [False]
