# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A departure that a release recorded still applies (tests/released/write_departures.py)."""

from __future__ import annotations

from faults import outside

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import standing

from .recordings import SINCE_2_0, Load

ALICE = "alice@example.com"


def test_certificates_stay_revoked_until_the_owner_returns(load: Load) -> None:
    old = load("departure")
    old.advance_clock(days=18)
    assert f"{ALICE} has left" in old.play("rotate").screen
    assert "certificate revoked" in old.verify_certificate("desk1/alice-mail.pem")
    assert "certificate revoked" in old.verify_certificate("desk1/alice-signing.pem")
    assert "OK" in old.verify_certificate("desk1/bob-signing.pem")

    old.play("compromise", keyops_departed_owner=ALICE, keyops_returned=True, keyops_reason="hired again")
    old.play("rotate")
    assert "OK" in old.verify_certificate("desk1/alice-signing.pem")


def test_a_departed_key_stays_marked_and_recoverable(load: Load) -> None:
    old = load("departure")
    key_id = outside.key_id(old.directory / "desk1/alice-mail.key")
    with old.open_vault() as vault:
        assert standing.find_departed_keys(vault, [key_id]) == {key_id}
    assert outside.key_id(old.recover(key_id, ALICE)) == key_id


def test_the_recorded_owner_selects_a_key_that_is_no_longer_declared(load: Load) -> None:
    old = load("departure")
    old.facts["hosts"]["desk1"]["keyops_keys"] = []
    old.play("compromise", keyops_departed_owner="bob@example.com", keyops_reason="resigned")
    assert "certificate revoked" in old.verify_certificate("desk1/bob-signing.pem")


@SINCE_2_0
def test_a_departure_stays_open_until_the_spared_key_of_a_server_is_revoked(load: Load) -> None:
    old = load("person-open-step")  # tests/released/write_people.py
    outcome = old.play("people", succeeds=False)
    assert [problem.id for problem in outcome.problems] == ["departure-needs-manual-step"]

    certificate = old.directory / "first.pem"
    certificate.write_text((old.directory / "web1/www.pem").read_text())
    old.facts["hosts"]["web1"]["keyops_keys"][0]["key_owner"] = "web1"
    old.play("compromise", keyops_compromised_certificate=str(certificate), keyops_reason="anna has left")
    assert "certificate revoked" in old.verify_certificate("first.pem")
    old.play("people")
