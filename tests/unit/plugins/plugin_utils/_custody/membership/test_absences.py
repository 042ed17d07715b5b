# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The vault's notes about absent agents make a module without recovery groups keep a key."""

from __future__ import annotations

import datetime
from pathlib import Path

import pytest
from agents import post
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from rotation.removal_site import Site, advance_clock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    NotArchivedRefused,
    RecoveryGroupError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.proof_statement import Proof
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.roster import build_roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import absences
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import numbered

LOST = ("anna", "ben")


@pytest.fixture
def site(tmp_path: Path) -> Site:
    site = Site(tmp_path)
    site.declare()
    site.provision()
    return site


def _find_agent_id(site: Site, name: str) -> str:
    (agent,) = (agent for agent in build_roster(site.firm.groups()).agents if agent.name == name)
    return agent.agent_id


def _note_loss(site: Site) -> None:
    """Leave notes about two agents, and an inventory that no longer reports them as lost."""
    site.lose_quorum()
    post.Post(site.firm).run()
    site.firm.lost = set()


def _write_note(site: Site, name: str, content: bytes) -> None:
    with site.open_vault() as vault:
        numbered.add(vault, paths.agent_state, {_find_agent_id(site, name): lambda _number: content})


def _write_dated_note(site: Site, name: str, days: int) -> None:
    created = times.format_time(times.now() + datetime.timedelta(days=days))
    note = {"format": "keyops-agent-state/1", "agent_id": _find_agent_id(site, name), "state": "lost", "proof": ""}
    _write_note(site, name, canonical.dumps({**note, "created": created}))


def _write_odd_note(site: Site, name: str, kind: str) -> None:
    if kind == "damaged":
        _write_note(site, name, b"not a note")
    else:
        _write_dated_note(site, name, {"future": 400, "past": -400}[kind])


def _copy_proof(site: Site, signer: str, seconds: int, failed: int) -> None:
    """Add a note with a proof about anna, as the playbook agents does."""
    agent_id = _find_agent_id(site, "anna")
    created = times.format_time(times.now() + datetime.timedelta(seconds=seconds))
    key = load_pem_private_key((site.firm.people[signer].folder / "signing.key").read_bytes(), None)
    envelope = Proof(agent_id, created, shares=1, opened=1 - failed, failed=failed).sign(key)
    with site.open_vault() as vault:
        absences.add_proof(vault, agent_id, envelope)


def _list_notes(site: Site) -> list[str]:
    with site.open_vault() as vault:
        return list(vault.list("freezes/agent/"))


def _require_kept(site: Site, match: str = "today's agents cannot recover it") -> None:
    with pytest.raises(NotArchivedRefused, match=match):
        site.remove_alone()
    assert Path(site.keys[0]["key"]).exists()


def test_without_notes_the_module_alone_removes_an_archived_key(site):
    assert _list_notes(site) == []
    assert site.remove_alone()["changed"]


@pytest.mark.parametrize("playbook", ["archive", "provision"])
def test_a_run_that_fails_for_lost_agents_still_notes_them(site, playbook):
    site.lose_quorum()
    with pytest.raises(RecoveryGroupError):
        getattr(site, playbook)()
    _require_kept(site, "the vault records anna as lost, ben as lost")


def test_agents_notes_lost_agents_once(site):
    _note_loss(site)
    _note_loss(site)
    assert len(_list_notes(site)) == 2
    _require_kept(site, "the vault records anna as lost, ben as lost")


def test_agents_notes_those_who_have_left(site):
    site.replace_quorum()
    post.Post(site.firm).run()
    _require_kept(site, "anna as no longer an agent")


@pytest.mark.parametrize("playbook", ["archive", "provision"])
def test_a_run_for_one_key_protects_another_key_of_the_agents_who_have_left(site, playbook):
    site.declare("other")
    site.provision()
    other = site.keys.pop()
    site.replace_quorum()
    getattr(site, playbook)()
    assert site.remove_alone()["changed"]
    site.keys = [other]
    _require_kept(site, "anna as no longer an agent")


def test_check_mode_writes_no_note(site):
    site.firm.lost = {"anna"}
    site.archive(check_mode=True)
    site.provision(check_mode=True)
    post.Post(site.firm).run(check_mode=True)
    assert _list_notes(site) == []


def test_notes_also_count_for_an_outdated_inventory(site):
    _note_loss(site)
    with pytest.raises(NotArchivedRefused, match="the vault records"):
        site.remove_alone(recovery_groups=site.firm.groups())


def test_notes_do_not_stop_a_recovery(site):
    key_id = site.generate()
    _note_loss(site)
    assert site.recover(key_id, LOST) == key_id


def test_the_playbook_agents_obtains_the_proofs_that_cancel_the_notes(site, monkeypatch):
    office = post.Post(site.firm)
    office.converge()
    advance_clock(monkeypatch)
    _note_loss(site)
    _require_kept(site, "run the playbook agents, which asks for their proofs")
    advance_clock(monkeypatch)
    office.converge()
    assert site.remove_alone()["changed"]


def test_a_later_proof_cancels_a_note_and_a_later_note_counts_again(site, monkeypatch):
    _note_loss(site)
    advance_clock(monkeypatch)
    site.firm.people["anna"].prove(site.firm.path)
    assert site.remove_alone(check_mode=True)["changed"]
    advance_clock(monkeypatch)
    _note_loss(site)
    _require_kept(site)


def test_an_older_proof_does_not_cancel_a_note(site, monkeypatch):
    site.firm.people["anna"].prove(site.firm.path)
    advance_clock(monkeypatch)
    _note_loss(site)
    _require_kept(site)


def test_a_copy_of_a_later_proof_cancels_a_note(site, monkeypatch):
    _note_loss(site)
    advance_clock(monkeypatch)
    _copy_proof(site, "anna", seconds=0, failed=0)
    assert site.remove_alone()["changed"]


@pytest.mark.parametrize(
    ("signer", "seconds", "failed"),
    [("anna", -3600, 0), ("anna", 3600, 0), ("anna", 0, 1), ("carl", 0, 0)],
    ids=["older", "future", "failed", "foreign"],
)
def test_a_copy_of_any_other_proof_does_not(site, monkeypatch, signer, seconds, failed):
    _note_loss(site)
    advance_clock(monkeypatch)
    _copy_proof(site, signer, seconds, failed)
    _require_kept(site)


@pytest.mark.parametrize("kind", ["future", "damaged"])
def test_an_invalid_note_counts_until_the_agent_signs_a_proof(tmp_path, monkeypatch, kind):
    site = Site(tmp_path)
    monkeypatch.setattr(site, "prove_once", lambda: site.firm.people["carl"].prove(site.firm.path))
    site.declare()
    site.provision()
    for name in LOST:
        _write_odd_note(site, name, kind)
    _require_kept(site)
    advance_clock(monkeypatch)
    site.firm.people["anna"].prove(site.firm.path)
    assert site.remove_alone()["changed"]


@pytest.mark.parametrize("kind", ["future", "past", "damaged"])
def test_a_further_note_does_not_let_an_older_proof_cancel_a_valid_one(site, monkeypatch, kind):
    site.firm.people["anna"].prove(site.firm.path)
    advance_clock(monkeypatch)
    _note_loss(site)
    _require_kept(site)
    _write_odd_note(site, "anna", kind)
    _require_kept(site)


@pytest.mark.parametrize("reporting_group", [0, 1])
def test_an_agent_whom_one_group_reports_as_lost_cannot_approve_in_any(site, reporting_group):
    office = site.firm.group("office")
    groups = [office, {**office, "name": "board"}]
    groups[reporting_group]["lost"] = ["anna"]

    approvers = [agent.name for agent in build_roster(groups).agents if agent.can_approve]

    assert approvers == ["ben", "carl"]
