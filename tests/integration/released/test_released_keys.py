# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Today's code uses a release's post-quantum keys, notes and indexes (tests/released/write_keys.py).

The collection can do without most of these notes, so a playbook would not show that one has become unreadable. Their
tests call the readers directly.
"""

from __future__ import annotations

from plays import host_side

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import alarms, location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    issuer_notes,
    key_holders,
    managed_keys,
)

from .recordings import RELEASES_SINCE_2_0, Load


def test_a_shared_key_gets_the_chosen_certificate(load: Load) -> None:
    old = load("shared-key")
    chosen = host_side.openssl("x509", "-in", old.directory / "mail1/mail.pem")
    old.play("provision")
    assert host_side.openssl("x509", "-in", old.directory / "mail2/mail.pem") == chosen


def test_the_index_selects_only_the_holder_of_a_recovered_key(load: Load) -> None:
    old = load("shared-key")
    without_records = {old.facts["key_id"]: []}
    with old.open_vault() as vault:
        assert key_holders.find_candidates(vault, without_records, old.facts["host_names"]) == {"mail2"}


def test_the_path_and_issuer_of_a_certificate_are_known(load: Load) -> None:
    old = load("shared-key")
    (item,) = old.facts["hosts"]["mail1"]["keyops_keys"]
    certificate = host_side.openssl("x509", "-in", item["certificate"], "-outform", "DER")
    with old.open_vault() as vault:
        assert managed_keys.find_undeclared(vault, "mail1", []) == {item["key"]: item["certificate"]}
        assert issuer_notes.read(vault, [certificate])[certificate]


def test_the_status_reports_an_expired_certificate_from_the_journal(load: Load) -> None:
    old = load("rejected-certificate")
    old.advance_clock(days=21)
    assert "www.key: expired" in old.play("status", succeeds=False).screen


def test_summarized_locations_are_complete(load: Load) -> None:
    old = load("long-history")
    with old.open_vault() as vault:
        expected = location_notes.find_expected(vault, "mail1")
    assert sorted(expected.values()) == sorted(old.facts["key_ids"])


def test_an_alarm_is_found_in_its_note_and_despite_an_old_event_index(load: Load) -> None:
    old = load("long-history")
    key_id = old.facts["key_ids"][0]
    assert list(old.directory.glob("controller-state/keyops-controller/event-index/*"))
    with old.open_vault() as vault:
        reasons = alarms.read(vault, [key_id])
        events, index = activity.read_events_and_index(vault)
    assert "SigningCertificateRefused" in reasons[key_id]
    assert list(alarms.find_in_events(events)) == [key_id]
    # Before 2.0.0, an index lacked the IDs of the archived keys, so the status reads the whole log once.
    assert index.unsaved == (0 if old.release in RELEASES_SINCE_2_0 else index.head.number)
    assert index.key_ids >= set(old.facts["key_ids"])


def test_an_ml_kem_key_is_recovered_and_an_ml_dsa_key_is_kept(load: Load) -> None:
    old = load("post-quantum")
    assert not old.play("provision").changed
    host = old.scene.machine("mail1")
    key = host.folder / "mail.key"
    released = key.read_bytes()
    key.unlink()
    old.scene.recover(host, old.facts["request_id"], old.facts["key_id"])
    assert key.read_bytes() == released
