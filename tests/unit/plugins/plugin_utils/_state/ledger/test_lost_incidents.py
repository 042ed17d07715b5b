# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""vault_merge restores notes about incidents from a copy that the operator vouches for, and otherwise names them."""

from __future__ import annotations

import contextlib
import shutil
import ssl
from pathlib import Path

import pytest
from issuers.authorities import authority
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import identity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    alarms,
    ca_notes,
    certificate_chains,
    certificate_standing,
    freeze_standing,
    standing,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import (
    bans,
    departures,
    freezes,
    host_states,
    key_notes,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

DIGEST = "1" * 64
OWNER = "berta@example.com"


@pytest.fixture
def site(tmp_path: Path) -> Site:
    site = Site(tmp_path)
    site.declare()
    site.provision()
    return site


@pytest.fixture
def copy(site, tmp_path) -> str:
    """Return a copy of the vault that has an event which the controller misses in the vault."""
    path = str(shutil.copy(site.firm.path, tmp_path / "newer.db"))
    with editing(path) as newer, site.open_vault() as vault:
        known_heads.remember(vault, event_log.append(newer, action="audit", outcome="success", actor="a", host="h"))
    return path


@contextlib.contextmanager
def editing(path):
    with open_vault({"path": str(path)}) as vault:
        yield vault


def merge(site, copy, **options):
    with messages.hold() as reported:
        result = site.firm.controller.run("vault_merge", copy=copy, recovery_groups=site.firm.groups(), **options)
    return {**result, "reported": reported}


def list_losses(result):
    return [message.format() for message in result["reported"] if message.id == "merge-leaves-keys-out"]


RESTRICTIONS = {
    f"ban of key {DIGEST}": (
        lambda vault: bans.add(vault, {DIGEST: ""}, "stolen"),
        lambda vault: standing.find_banned(vault, [DIGEST]),
    ),
    f"freeze of key {DIGEST}": (
        lambda vault: freezes.freeze(vault, DIGEST, "it signs"),
        lambda vault: freeze_standing.find_frozen(vault, [DIGEST]),
    ),
    f"revocation of certificate {DIGEST}": (
        lambda vault: key_notes.add_revocations(vault, {DIGEST: "issuer"}),
        lambda vault: certificate_standing.find_revoked_in_incidents(vault, [DIGEST]),
    ),
    "host web1 (compromised)": (
        lambda vault: host_states.add(vault, "web1", host_states.COMPROMISED, "intrusion"),
        lambda vault: standing.read_host(vault, "web1").is_compromised,
    ),
    "host web1 (retired)": (
        lambda vault: host_states.add(vault, "web1", host_states.RETIRED, "replaced"),
        lambda vault: standing.read_host(vault, "web1").is_out_of_service,
    ),
    f"owner {OWNER} (left)": (
        lambda vault: departures.add_state(vault, OWNER, departures.LEFT, "resigned"),
        lambda vault: standing.find_departed_owners(vault, [OWNER]),
    ),
}


@pytest.mark.parametrize("description", RESTRICTIONS)
def test_a_restriction_is_a_problem_until_the_operator_vouches_for_the_copy(site, copy, description):
    add, applies = RESTRICTIONS[description]
    with editing(copy) as vault:
        add(vault)

    merged = merge(site, copy)
    (problem,) = list_losses(merged)
    assert description in problem and "-e keyops_accept_rollback=REASON" in problem
    assert merged["left"] == [], "a play of 1.1.0 merges the copy first, and then repeats the incident's run"
    predicted = merge(site, copy, accept_rollback="disk failure", check_mode=True)
    assert predicted["changed"] and f"Would be restored: {description}" in predicted["summary"]
    with site.open_vault() as vault:
        assert not applies(vault)

    restored = merge(site, copy, accept_rollback="disk failure")
    assert restored["changed"] and not restored["left"] and f"Restored: {description}" in restored["summary"]
    with site.open_vault() as vault:
        assert applies(vault)
        assert event_log.verify(vault).events[-2].keys == (("", description),)
    repeated = merge(site, copy)
    assert not repeated["changed"] and not repeated["left"] and not repeated["reported"]


@pytest.mark.parametrize("description", RESTRICTIONS)
def test_a_restriction_that_the_operator_has_repeated_is_not_lost(site, copy, description):
    add, _applies = RESTRICTIONS[description]
    for path in (copy, site.firm.path):
        with editing(path) as vault:
            add(vault)
    assert list_losses(merge(site, copy)) == []


def test_notes_that_forbid_nothing_by_themselves_are_restored_too(site, copy):
    with editing(copy) as vault:
        alarms.add_logged(vault, {DIGEST: "it signs"})
        departures.add_keys(vault, OWNER, [DIGEST])
        reported_revocations.record(vault, [DIGEST])
    result = merge(site, copy)
    assert result["left"] == [] and list_losses(result)[0].startswith("3 note(s) about incidents")
    merge(site, copy, accept_rollback="disk failure")
    assert merge(site, copy)["reported"] == []


@pytest.mark.parametrize(
    ("in_copy", "since_restore", "expected"),
    [
        (["compromised", "rebuilt"], [], "rebuilt"),
        (["compromised", "rebuilt"], ["compromised"], "compromised"),
        (["compromised"], ["compromised", "rebuilt"], "rebuilt"),
        (["compromised"], ["retired", "rebuilt"], "compromised"),
    ],
)
def test_later_reports_about_a_host_yield_only_to_a_new_restriction(site, copy, in_copy, since_restore, expected):
    for path, states in ((copy, in_copy), (site.firm.path, since_restore)):
        with editing(path) as vault:
            for state in states:
                host_states.add(vault, "web1", state, str(path))
    merge(site, copy, accept_rollback="disk failure")
    with site.open_vault() as vault:
        assert standing.read_host(vault, "web1").state == expected
    assert not merge(site, copy, accept_rollback="disk failure")["changed"]


def test_freezes_keep_their_bytes_unless_their_number_is_taken(site, copy):
    other = "2" * 64
    with editing(copy) as vault:
        freezes.freeze(vault, DIGEST, "first")
        freezes.freeze(vault, other, "first")
        original = freezes.read_contents(vault, [DIGEST])
    with site.open_vault() as vault:
        freezes.freeze(vault, other, "later", ["other evidence"])
    merge(site, copy, accept_rollback="disk failure")
    with site.open_vault() as vault:
        assert freezes.read_contents(vault, [DIGEST]) == original
        assert freezes.freeze(vault, other, "first").number == 2


@pytest.mark.parametrize("is_banned", [True, False])
def test_the_certificates_of_a_stolen_ca_count_as_revoked_again(site, copy, tmp_path, is_banned):
    root = ssl.PEM_cert_to_DER_cert(authority(tmp_path / "ca").certificate.read_text())
    key_id = identity.key_id_of_certificate(root)
    ca_id = certificate_chains.compute_identifiers(identity.public_key_of_certificate(root))[0]
    with editing(copy) as vault:
        if is_banned:
            bans.add(vault, {key_id: ""}, "stolen")
            ca_notes.record_stolen(vault, [key_id], [root], HistoryIndex(vault).list_ca_certificates)
        else:
            ca_notes.record_reported(vault, [root], [canonical.hash_bytes(root)], "keyCompromise")
    merge(site, copy, accept_rollback="disk failure")
    with site.open_vault() as vault:
        assert certificate_standing.read_cas(vault, [ca_id]).invalidates(ca_id)


def test_an_unfinished_departure_stays_unfinished(site, copy):
    with editing(copy) as vault:
        departures.set_unfinished(vault, OWNER, True)
        departures.add_state(vault, OWNER, departures.LEFT, "resigned")
    merge(site, copy, accept_rollback="disk failure")
    with site.open_vault() as vault:
        assert departures.list_unfinished(vault) == [OWNER]


def test_a_copy_with_a_forged_statement_restores_nothing(site, copy):
    with editing(copy) as vault:
        bans.add(vault, {DIGEST: ""}, "stolen")
        vault.create({f"approvals/handover/{DIGEST}/{DIGEST}/1": b"{}"})
    result = merge(site, copy, accept_rollback="disk failure")
    assert len(result["left"]) == len(list_losses(result)) == 1
    with site.open_vault() as vault:
        assert not standing.list_banned(vault)


def test_a_rollback_does_not_vouch_for_the_file_of_another_vault(site, tmp_path):
    other = str(tmp_path / "other.db")
    site.firm.controller.run("vault_merge", vault={"path": other}, accept_new_vault="a test")
    with editing(other) as vault:
        bans.add(vault, {DIGEST: ""}, "stolen")
    (problem,) = list_losses(merge(site, other, accept_rollback="disk failure"))
    assert "-e keyops_accept_new_vault=REASON" in problem
    assert f"Restored: ban of key {DIGEST}" in merge(site, other, accept_new_vault="vault lost")["summary"]
