# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks finish the work that a release has begun (tests/released/write_unfinished.py).

These tests import nothing from the collection, and read only the files that the manual names. openssl verifies them.
"""

from __future__ import annotations

import datetime
from pathlib import Path

import pytest
from faults import outside
from issuers import authorities
from plays.host_side import openssl
from simulation import services

from .recordings import SINCE_2_0, Load, Recording

pytestmark = SINCE_2_0


def read_key_ids(old: Recording, name: str) -> set[str]:
    """Return the IDs of a key of web1, of its successor and of its predecessors."""
    return {outside.key_id(path) for path in old.directory.glob(f"web1/{name}.key*")}


def list_submitted(old: Recording) -> list[str]:
    return sorted(path.stem for path in old.directory.glob("external-ca/queue/*.csr"))


def sign(old: Recording, csr: str, certificate: str) -> None:
    """Let the external CA issue a certificate that is valid from the time of the recording."""
    start = old.now.strftime("%Y%m%d000000Z")
    options = ["-config", old.directory / "external-ca/ca.cnf", "-batch", "-notext", "-startdate", start]
    end = (old.now + datetime.timedelta(days=25)).strftime("%Y%m%d%H%M%SZ")
    openssl("ca", *options, "-enddate", end, "-in", old.directory / csr, "-out", old.directory / certificate)


def assert_certified(old: Recording, key: Path, certificate: Path) -> None:
    assert openssl("x509", "-in", certificate, "-noout", "-pubkey") == openssl("pkey", "-in", key, "-pubout")
    options = ["-attime", str(int(old.now.timestamp()))]
    assert "OK" in authorities.verify_with_openssl(
        old.directory / "external-ca/ca.pem", certificate.read_text(), *options
    )


def assert_served(old: Recording, key_id: str) -> None:
    """Check that the key is in use, and that nginx runs with its certificate."""
    manager = services.Manager(old.directory / "services")
    key = old.directory / "web1/www.key"
    assert outside.key_id(key) == key_id
    assert manager.read("nginx").state == "active"
    assert_certified(old, key, key.with_suffix(".pem"))
    assert_certified(old, key, manager.get_served_path("www"))


def assert_switch_is_complete(old: Recording, key_id: str) -> None:
    """Check that nginx has the recorded successor, that the old key is destroyed, and that no work remains."""
    assert_served(old, key_id)
    assert read_key_ids(old, "www") == {key_id}
    assert not old.play("apply").changed


def assert_message_decrypts(old: Recording, key: Path) -> None:
    plaintext = openssl("cms", "-decrypt", "-inform", "DER", "-in", old.directory / "message.p7m", "-inkey", key)
    assert plaintext == (old.directory / "message.txt").read_bytes()


def test_waiting_successors_take_over_once_they_have_certificates(load: Load) -> None:
    old = load("waiting-successors")
    former, successors = old.facts["old"], old.facts["new"]
    assert not old.play("apply").changed
    assert_served(old, former["www"])

    for name in successors:
        sign(old, f"web1/{name}.csr.next", f"web1/{name}.pem.next")
    old.play("apply")
    assert_switch_is_complete(old, successors["www"])

    mail_key = old.directory / "web1/mail.key"
    assert outside.key_id(mail_key) == successors["mail"]
    assert_certified(old, mail_key, mail_key.with_suffix(".pem"))
    assert_message_decrypts(old, mail_key.with_name(f"mail.key.{former['mail'][:16]}"))
    assert outside.key_id(old.recover(successors["mail"], "web1")) == successors["mail"]


def test_a_killed_switch_is_finished_with_one_restart(load: Load) -> None:
    old = load("killed-switch")
    manager = services.Manager(old.directory / "services")
    starts = manager.read("nginx").starts
    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])
    assert manager.read("nginx").starts == starts + 1


def test_the_old_key_stays_until_a_late_restart_has_succeeded(load: Load) -> None:
    old = load("late-restart")
    manager = services.Manager(old.directory / "services")
    old.play("apply", succeeds=False)
    assert read_key_ids(old, "www") == {old.facts["old"], old.facts["new"]}
    assert manager.read("nginx").overlaps == 0

    manager.finish_job("nginx", succeeds=True)
    starts = manager.read("nginx").starts
    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])
    assert manager.read("nginx").starts == starts


def test_the_old_key_is_restored_if_a_late_restart_has_failed(load: Load) -> None:
    old = load("late-restart")
    services.Manager(old.directory / "services").finish_job("nginx", succeeds=False)
    old.play("apply", succeeds=False)
    assert_served(old, old.facts["old"])

    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])


def test_the_old_key_stays_until_a_service_that_ignored_its_reload_is_restarted(load: Load) -> None:
    old = load("ignored-reload")
    assert "reload-not-confirmed" in old.play("apply", succeeds=False).message
    assert read_key_ids(old, "www") == {old.facts["old"], old.facts["new"]}

    services.Manager(old.directory / "services").load("nginx", is_restart=True)
    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])


def test_a_first_certificate_must_be_verified_within_a_day(load: Load) -> None:
    old = load("unverified-certificate")
    old.play("apply")
    old.advance_clock(days=1)
    assert "certificate-not-served" in old.play("apply", succeeds=False).message

    (old.directory / "configured").touch()
    old.play("apply")
    assert_switch_is_complete(old, old.facts["key_id"])


def test_a_held_request_is_fetched_and_not_submitted_again(load: Load) -> None:
    old = load("held-successor")
    old.play("apply")
    assert "Pending at CA" in old.play("status").screen
    assert_served(old, old.facts["old"])

    sign(old, "external-ca/queue/2.csr", "external-ca/queue/2.answer")
    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])
    assert list_submitted(old) == ["1", "2"]
    assert "Pending at CA" not in old.play("status").screen


@pytest.mark.parametrize("scenario", ["refused-successor", "refused-renewal"])
def test_a_less_usable_certificate_is_ordered_again_after_a_day(load: Load, scenario: str) -> None:
    old = load(scenario)
    assert "certificate-lacks-names" in old.play("apply", succeeds=False).message
    assert list_submitted(old) == ["1", "2"]
    assert_served(old, old.facts["old"])

    old.advance_clock(days=1)
    old.play("apply")
    sign(old, "external-ca/queue/3.csr", "external-ca/queue/3.answer")
    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])
    assert list_submitted(old) == ["1", "2", "3"]


def test_a_refused_file_is_reported_until_the_operator_replaces_it(load: Load) -> None:
    old = load("refused-file")
    assert "refused the new certificate" in old.play("status").screen
    sign(old, "web1/www.csr.next", "web1/www.pem.next")
    old.play("apply")
    assert_switch_is_complete(old, old.facts["new"])
    assert "refused the new certificate" not in old.play("status").screen


def test_an_open_recovery_needs_only_the_missing_approval(load: Load) -> None:
    old = load("open-recovery")
    key = old.directory / "mail1/mail.key"
    old.play("apply", succeeds=False)
    old.play("recover", succeeds=False, keyops_host="mail1")
    assert not key.exists()

    old.answer_letter("agent-2", old.facts["code"])
    old.play("recover", keyops_host="mail1")
    assert_message_decrypts(old, key)
    old.play("apply")
    assert outside.key_id(key) == old.facts["key_id"]
