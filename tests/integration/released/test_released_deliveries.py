# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks continue a release's deliveries and orders for people (tests/released/write_deliveries.py)."""

from __future__ import annotations

import shutil

import pytest
from click.testing import CliRunner
from cryptography import x509
from simulation import pki

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    delivered_cas,
    person_notes,
    reported_revocations,
)
from keyops_agent import cli

from .recordings import SINCE_1_5, Load
from .stations import is_for_signing, list_issued, list_on_station, list_revoked, read_certificates

pytestmark = SINCE_1_5


@pytest.mark.parametrize("state", ["mobile-waiting", "upn", "added-device", "expired", "forgotten", "former-ca"])
def test_an_upgrade_issues_revokes_and_withdraws_nothing(load: Load, state: str) -> None:
    old = load(f"person-{state}")
    before = (list_issued(old), list_revoked(old), list_on_station(old, "*"))
    outcome = old.try_play("people")
    assert not outcome.has_failed_task, outcome.message
    assert [problem.id for problem in outcome.problems] == ["delivered-keys-not-in-vault"] * (state == "forgotten")
    assert (list_issued(old), list_revoked(old), list_on_station(old, "*")) == before
    assert not old.play("people", succeeds=outcome.succeeded).changed


def test_an_interrupted_delivery_releases_a_file_for_each_key(load: Load) -> None:
    old = load("person-mobile-unreleased")
    released = list_issued(old)
    old.play("people")
    first, second = list_on_station(old, "files")
    assert read_certificates(old, first) | read_certificates(old, second) == released


def test_a_delivery_is_taken_with_its_last_file(load: Load) -> None:
    old = load("person-mobile-waiting")
    old.play("people")
    assert not list_on_station(old, "certificates")
    (last,) = list_on_station(old, "files")
    last.unlink()
    old.play("people")
    assert len(list_on_station(old, "certificates")) == 2


def test_a_changed_upn_replaces_only_the_client_certificate(load: Load) -> None:
    old = load("person-upn")
    released = list_issued(old)
    old.facts["hosts"]["station"]["keyops_people"][0]["upn"] = "anna@corp.example.com"
    assert "former-upn-logs-in" in str(old.try_play("people").problems)
    (client,) = list_issued(old) - released
    names = client.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    (upn,) = names.get_values_for_type(x509.OtherName)
    assert upn.value.endswith(b"anna@corp.example.com")

    revoked = len(list_revoked(old))
    confirmed = old.play("people", keyops_people_confirm=[old.facts["hosts"]["station"]["keyops_people"][0]["id"]])
    assert not confirmed.problems and len(list_revoked(old)) == revoked + 1
    later = old.play("people")
    assert not later.problems and not later.changed


def test_an_added_device_gets_the_decryption_key_and_no_further_signing_key(load: Load) -> None:
    old = load("person-added-device")
    issued = list_issued(old)
    (decryption,) = [certificate for certificate in issued if not is_for_signing(certificate)]
    waiting = set(list_on_station(old, "files"))
    old.approve(old.facts["request_id"], "anna")
    old.play("people", **old.facts["order"])
    (history,) = set(list_on_station(old, "files")) - waiting
    assert read_certificates(old, history) == {decryption}
    assert list_issued(old) == issued
    assert not list_revoked(old)


def test_a_joint_reply_and_the_answer_to_a_joint_letter_form_a_quorum(load: Load) -> None:
    old = load("person-joint-order")
    files = old.directory / "station/state/people/files"
    waiting = set(files.iterdir())
    letters = old.scene.vault_path.parent / "letters"
    agent = old.scene.agents[1]
    (letter,) = letters.glob(f"joint/{agent.name}-*")
    command = ["answer", str(letter), "--dir", str(agent.folder), "--output", str(letters / "inbox")]
    answered = CliRunner().invoke(cli.main, command, f"{old.facts['code']}\n", catch_exceptions=False)
    assert answered.exit_code == 0, answered.output

    old.play("people", **old.facts["order"])

    histories = set(files.iterdir()) - waiting
    assert sorted(path.name.partition("_")[0] for path in histories) == ["anna", "ben"]
    assert not list(letters.glob("*/*"))


def test_the_key_of_a_changed_entry_is_not_delivered(load: Load) -> None:
    old = load("person-changed-entry")
    queue = old.directory / "queueing-ca/queue"
    old.play("people")
    (file,) = list_on_station(old, "files")
    wanted = {x509.load_pem_x509_certificate((queue / f"{number}.answer").read_bytes()) for number in (1, 3)}
    assert read_certificates(old, file) == wanted
    assert len(list(queue.glob("*.csr"))) == 3
    assert not list(old.directory.glob("station/state/people/work/*/*.key"))


def test_the_keys_of_an_expired_delivery_stay_the_persons(load: Load) -> None:
    old = load("person-expired")
    with old.open_vault() as vault:
        people, damaged = person_notes.read_all(vault)
    assert not damaged
    assert len(people["anna"].expired_key_ids) == 2
    key_ids = {pki.compute_key_id(certificate.public_key()) for certificate in list_issued(old)}
    assert people["anna"].list_delivered_key_ids() == key_ids


def test_keys_that_a_restored_vault_lacks_are_named_and_not_replaced_again(load: Load) -> None:
    old = load("person-forgotten")
    issued = list_issued(old)
    assert "anna: the vault lacks keys" in old.play("people", succeeds=False).screen
    assert list_issued(old) == issued
    assert not list_on_station(old, "certificates")


def test_the_status_names_a_person_with_certificates_of_a_former_ca(load: Load) -> None:
    assert "move anna from the former CA" in load("person-former-ca").play("status").screen


def test_the_ca_of_delivered_certificates_stays_in_use(load: Load) -> None:
    old = load("person-former-ca")
    with old.open_vault() as vault:
        note = delivered_cas.read(vault)
    ca = x509.load_pem_x509_certificate(old.directory.joinpath("ca/ca.pem").read_bytes())
    ca_id = ca.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value.digest.hex()
    assert [(use.host, use.ca_id) for use in note.uses] == [("station", ca_id)]
    assert "people" in note.indexed


def test_withheld_revocations_stay_open_until_they_are_on_the_crl(load: Load) -> None:
    old = load("person-withheld")
    with old.open_vault() as vault:
        assert len(reported_revocations.read_withheld(vault)) == 2
    assert "withholds its CRL" in old.play("people", succeeds=False).message

    shutil.copytree(old.directory / "complete-records", old.directory / "ca/ca-records", dirs_exist_ok=True)
    old.play("people")

    assert list_revoked(old) == list_issued(old)
    with old.open_vault() as vault:
        assert not reported_revocations.read_withheld(vault)
