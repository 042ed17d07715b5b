# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Destroying archives and lifting holds takes a quorum of the keys' agents; a hold takes one person."""

from __future__ import annotations

import contextlib
import json
import shutil
import sqlite3
from dataclasses import replace
from unittest import mock

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    DestroyedRefused,
    ObjectNotFound,
    OpenError,
    OptionError,
    QuorumNotReached,
    RequesterApproves,
    RequestExpired,
    RequestMismatch,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, periods, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import public_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import decision_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.report_statements import Destruction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership import new_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention import owner_holds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    decisions,
    destroyed_archives,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import contract
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Archive:
    """Two keys of one owner, and an office that asks for decisions."""

    def __init__(self, folder):
        self.scene = story.create_scene(folder)
        self.host = self.scene.machine("mail1")
        self.key_ids = [self.archive("a.key"), self.archive("b.key")]
        self.office = self.scene.machine("office")
        story.create_key_and_certificate(
            folder / "office.key", folder / "office.pem", "office", "EC:P-256", "digitalSignature"
        )

    def archive(self, name):
        key_id = self.scene.generate(self.host, name)
        self.scene.archive(self.host, name)
        return key_id

    def ask(self, purpose, signer=None, **options):
        folder = self.scene.folder
        key = signer.folder / "signing.key" if signer else folder / "office.key"
        certificate = signer.folder / "signing.pem" if signer else folder / "office.pem"
        signing = {"signing_key": str(key), "signing_certificate": certificate.read_text()}
        options = {"key_owner": "mail1", "reason": "a test", **signing, **options}
        return self.office.run("decision_request", purpose=purpose, **options)["decision_id"]

    def approve(self, decision_id, *agents):
        for agent in agents:
            result = agent.decide(self.scene.vault_path, decision_id)
        return result

    def destroy(self, decision_id, check_mode=False, **options):
        result = self.office.run("key_destruction", check_mode, decision_id=decision_id, **options)
        return [row["state"] for row in result["results"]]

    def hold(self, **options):
        return self.office.run("key_hold", **{"key_owner": "mail1", "reason": "a lawsuit", **options})


@pytest.fixture(name="archive")
def _archive(tmp_path):
    return Archive(tmp_path)


def test_a_quorum_destroys_and_nothing_less(archive):
    first, second, _third = archive.scene.agents
    decision_id = archive.ask("destroy")
    shown = archive.approve(decision_id, first)
    assert shown["key_owners"] == [{"key_owner": "mail1", "key_count": 2}]
    refused = archive.office.run("key_destruction", decision_id=decision_id)
    assert [row["state"] for row in refused["results"]] == ["not approved", "not approved"]
    assert refused["results"][0]["missing"] == "1 more of office (agent-2, agent-3)"
    assert "the decision needs the approval of 1 more of office (agent-2, agent-3)." in " ".join(refused["warnings"])
    archive.approve(decision_id, first, second)
    assert archive.destroy(decision_id, check_mode=True) == ["destroyed", "destroyed"]
    assert archive.destroy(decision_id) == ["destroyed", "destroyed"]
    assert archive.destroy(decision_id) == ["gone", "gone"]
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}, True) as vault:
        for folder in ("sealed", "shares"):
            assert not vault.exists(vault.list(f"{folder}/"))
        for folder in ("records", "decisions", "approvals"):
            names = vault.list(f"{folder}/")
            assert names and vault.exists(names) == set(names)
        assert not vault_facts.read_vault(vault, ()).findings, "what was destroyed on purpose is not missing"


def test_what_was_destroyed_is_neither_archived_nor_asked_for_again(archive):
    decision_id = archive.ask("destroy", keys=archive.key_ids[:1], key_owner=None)
    archive.approve(decision_id, *archive.scene.agents)
    archive.destroy(decision_id)
    assert not archive.hold(keys=archive.key_ids[1:], key_owner=None)["results"][1:]
    for late in ({"keys": archive.key_ids[:1], "key_owner": None}, {"keys": archive.key_ids, "key_owner": None}):
        with pytest.raises(DestroyedRefused):
            archive.hold(**late)
    assert [row["key_id"] for row in archive.hold()["results"]] == archive.key_ids[1:]
    assert archive.scene.archive(archive.host, "a.key")["error_class"] == "DestroyedRefused"
    with pytest.raises(DestroyedRefused):
        archive.scene.ask(archive.host, archive.key_ids)
    archive.scene.archive(archive.host, "b.key")


def test_a_hold_keeps_keys_until_a_quorum_lifts_it(archive):
    decision_id = archive.ask("destroy")
    archive.approve(decision_id, *archive.scene.agents)
    assert archive.hold()["changed"] and not archive.hold()["changed"]
    assert archive.hold(reason="the tax office")["changed"], "each reason has a hold of its own"
    assert archive.destroy(decision_id) == ["held", "held"]
    with pytest.raises(OptionError, match="held: a lawsuit; the tax office"):
        archive.ask("destroy")
    lift = archive.ask("lift_hold")
    with pytest.raises(QuorumNotReached):
        archive.office.run("key_hold", state="absent", decision_id=lift)
    shown = archive.approve(lift, *archive.scene.agents[1:])
    assert shown["holds"] == [{"reason": "a lawsuit", "key_count": 2}, {"reason": "the tax office", "key_count": 2}]
    assert archive.office.run("key_hold", state="absent", decision_id=lift)["changed"]
    assert not archive.office.run("key_hold", state="absent", decision_id=lift)["changed"]
    assert archive.destroy(decision_id) == ["held", "held"], "the agents did not know of the hold"
    archive.hold(keys=archive.key_ids[:1], key_owner=None, reason="another lawsuit")
    again = archive.ask("destroy")
    archive.approve(again, *archive.scene.agents)
    assert archive.destroy(again) == ["destroyed"], "the owner's keys without the held key"


def release(archive, **options):
    decision_id = archive.ask("lift_hold", **options)
    archive.approve(decision_id, *archive.scene.agents[1:])
    archive.office.run("key_hold", state="absent", decision_id=decision_id)


def test_a_hold_on_an_owner_covers_later_keys_until_it_is_released(archive, monkeypatch):
    archive.hold()
    later = {"keys": [archive.archive("c.key")], "key_owner": None}
    with pytest.raises(OptionError, match="held: a lawsuit"):
        archive.ask("destroy", **later)

    with monkeypatch.context() as patch:  # the requester's copy of the vault lacks the hold
        patch.setattr(owner_holds, "find_covered", lambda _vault, _key_ids: {})
        decision_id = archive.ask("destroy", **later)
    archive.approve(decision_id, *archive.scene.agents[1:])
    assert archive.destroy(decision_id) == ["held"]

    first = {"keys": archive.key_ids[:1], "key_owner": None}
    release(archive, **first)
    assert archive.ask("destroy", **first)
    assert archive.destroy(decision_id) == ["held"]
    release(archive)
    assert archive.destroy(decision_id) == ["destroyed"]


def test_a_hold_on_key_ids_covers_later_keys_once_it_is_repeated_for_the_owner(archive):
    archive.hold(keys=archive.key_ids, key_owner=None)
    assert archive.ask("destroy", keys=[archive.archive("c.key")], key_owner=None)

    assert all(row["changed"] for row in archive.hold()["results"])
    assert not archive.hold(keys=archive.key_ids, key_owner=None)["changed"]
    with pytest.raises(OptionError, match="held: a lawsuit"):
        archive.ask("destroy", keys=[archive.archive("d.key")], key_owner=None)


def test_a_hold_at_the_same_moment(archive, monkeypatch):
    """The hold comes between the destroyer's first look and its mark."""
    decision_id = archive.ask("destroy")
    archive.approve(decision_id, *archive.scene.agents)
    mark = destroyed_archives.mark

    def mark_late(vault, key_ids, decided):
        with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}) as other:
            decisions.add_hold(other, archive.key_ids, "a lawsuit")
        mark(vault, key_ids, decided)

    monkeypatch.setattr(destroyed_archives, "mark", mark_late)
    assert archive.destroy(decision_id) == ["held", "held"]
    assert archive.scene.ask(archive.host, archive.key_ids), "a key that is held is whole, whatever the mark says"


def test_a_decision_is_carried_out_for_its_purpose_only(archive):
    decision_id = archive.ask("destroy")
    archive.approve(decision_id, *archive.scene.agents)
    for check_mode in (True, False):
        with pytest.raises(OptionError, match="is destroy, but the option purpose is protect"):
            archive.office.run("key_destruction", check_mode, decision_id=decision_id, purpose="protect")
    assert archive.destroy(decision_id) == ["destroyed", "destroyed"]


def test_approvals_count_for_one_purpose_and_decision(archive):
    """The approval of a lift, copied to where a destruction is approved."""
    destroy = archive.ask("destroy")
    archive.hold()
    lift = archive.ask("lift_hold")
    archive.approve(lift, *archive.scene.agents)
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}) as vault:
        for path in vault.list(f"approvals/{lift}/"):
            agent_id = path.split("/")[3]
            vault.create({paths.decision_approval(destroy, agent_id, 1): vault.read([path])[path]})
    assert archive.destroy(destroy) == ["not approved", "not approved"]


def test_halves_of_two_groups_are_no_quorum(archive):
    """A key that two groups can open, each alone: one agent of each has approved."""
    others = [story.make_agent(archive.scene.folder / "others", f"other-{number}", "EC:P-256") for number in (1, 2)]
    escrow = {"name": "escrow", "threshold": 2, "agents": [agent.option() for agent in others]}
    key_id = archive.scene.generate(archive.host, "c.key")
    archive.scene.archive(archive.host, "c.key", recovery_groups=[*archive.scene.groups(), escrow])
    decision_id = archive.ask("destroy", keys=[key_id], key_owner=None)
    archive.approve(decision_id, archive.scene.agents[0], others[0])
    assert archive.destroy(decision_id) == ["not approved"]
    archive.approve(decision_id, others[1])
    assert archive.destroy(decision_id) == ["destroyed"]


def test_a_page_of_another_decision_is_none_of_this_one(archive):
    """The vault shows the agents a decision about one key, and the destroyer the page with another one."""
    first, second = (archive.ask("destroy", keys=[key_id], key_owner=None) for key_id in archive.key_ids)
    archive.approve(first, *archive.scene.agents)
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}, True) as vault:
        pages = [decisions.read(vault, decision_id).pages[0] for decision_id in (first, second)]
        page = vault.read([paths.decision(pages[1])])[paths.decision(pages[1])]
    with contextlib.closing(sqlite3.connect(archive.scene.vault_path)) as connection:
        for (trigger,) in connection.execute("SELECT name FROM sqlite_master WHERE type = 'trigger'").fetchall():
            connection.execute(f"DROP TRIGGER {trigger}")
        connection.execute("UPDATE object SET content = ? WHERE path = ?", (page, paths.decision(pages[0])))
        connection.commit()
    with pytest.raises(RequestMismatch):
        archive.destroy(first)


def test_agents_of_a_forged_revision_decide_nothing(archive):
    """Whoever may create records makes two friends agents of a copy, and they approve."""
    friends = [story.make_agent(archive.scene.folder / "friends", f"friend-{number}", "EC:P-256") for number in (1, 2)]
    key_id = archive.key_ids[0]
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}) as vault:
        genuine = records.read_revisions(vault, [key_id])[key_id][0]
        agents = groups.parse_groups(
            [{"name": "office", "threshold": 2, "agents": [friend.option() for friend in friends]}], 2, times.now()
        )[0].agents
        forged = tuple(
            new_revisions.build_recorded_agent(agent, b"", old.share_digest, old.share)
            for agent, old in zip(agents, genuine.groups[0].agents)
        )
        story.add_record(vault, replace(genuine, groups=(replace(genuine.groups[0], agents=forged),)))
    decision_id = archive.ask("destroy", keys=[key_id], key_owner=None)
    archive.approve(decision_id, *friends)
    assert archive.destroy(decision_id) == ["not approved"]


def test_pages_of_keys_with_many_shares_fit_a_vault():
    digests = tuple(f"{number:064x}" for number in range(40))
    targets = [decision_statement.Target(f"{number:064x}", "x" * 200, digests, 0) for number in range(1500)]
    pages = decision_statement.dump_pages([*targets, replace(targets[0], key_id="f" * 64, sealed_keys=digests * 150)])
    assert max(map(len, pages)) < contract.CONTENT_LIMIT
    read = [each for page in pages for each in decision_statement.read_page(page, canonical.hash_bytes(page))]
    assert len(read) == 1501 and read[:1500] == targets


def test_who_asks_does_not_approve_and_in_time(archive, monkeypatch):
    first = archive.scene.agents[0]
    own = archive.ask("destroy", signer=first)
    with pytest.raises(RequesterApproves):
        archive.approve(own, first)
    with pytest.raises(ObjectNotFound):
        archive.approve("0" * 64, first)
    decision_id = archive.ask("destroy", expires_in="1h")
    archive.approve(decision_id, *archive.scene.agents)
    later = times.now() + periods.parse_duration("2h", "x")
    monkeypatch.setattr(times, "now", lambda: later)
    with pytest.raises(RequestExpired):
        archive.destroy(decision_id)


def test_what_was_archived_since_is_kept(archive):
    decision_id = archive.ask("destroy")
    archive.approve(decision_id, *archive.scene.agents)
    story.create_key_and_certificate(
        archive.host.folder / "x.key", archive.host.folder / "x.pem", "x", "EC:P-256", "keyAgreement"
    )
    archive.scene.agents[0] = story.make_agent(archive.scene.folder / "agents", "agent-4", "EC:P-256")
    archive.scene.archive(archive.host, "a.key")
    assert sorted(archive.destroy(decision_id)) == ["archived anew", "destroyed"]


@pytest.mark.parametrize("may_read_decisions", [True, False])
def test_an_interrupted_destruction_is_completed_although_the_agents_change(archive, monkeypatch, may_read_decisions):
    only_first = {"keys": archive.key_ids[:1], "key_owner": None}
    decision_id = archive.ask("destroy", **only_first)
    archive.approve(decision_id, *archive.scene.agents)
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}) as vault:
        destroyed_archives.mark(vault, archive.key_ids[:1], decision_id)
    archive.scene.agents[0] = story.make_agent(archive.scene.folder / "agents", "agent-4", "EC:P-256")

    if may_read_decisions:
        assert archive.scene.archive(archive.host, "a.key")["error_class"] == "DestroyedRefused"
    else:
        with monkeypatch.context() as patch:
            patch.setattr(decisions, "read_envelope", mock.Mock(side_effect=VaultForbidden("an archiver")))
            assert archive.scene.archive(archive.host, "a.key")["changed"]
        assert archive.destroy(decision_id) == ["archived anew"]
        decision_id = archive.ask("destroy", **only_first)
        archive.approve(decision_id, *archive.scene.agents)
    assert archive.destroy(decision_id) == ["destroyed"]


def test_old_shares_go_when_their_agents_have_opened_the_new_ones(archive):
    first, second, third = archive.scene.agents
    for agent in (first, second):
        agent.make_post_quantum_key()
    archive.office.run("share_protection", recovery_groups=archive.scene.groups())
    decision_id = archive.ask("protect", key_owner=None)
    archive.approve(decision_id, first)
    assert archive.destroy(decision_id, purpose="protect") == ["not approved"] * 2
    archive.approve(decision_id, second)
    assert archive.destroy(decision_id, check_mode=True, purpose="protect") == ["protected"] * 2
    assert archive.destroy(decision_id, purpose="protect") == ["protected"] * 2
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}, True) as vault:
        assert len(vault.exists(vault.list("shares/"))) == 2 and len(vault.exists(vault.list("layered/"))) == 4
        assert not vault_facts.read_vault(vault, ()).findings
    with pytest.raises(ObjectNotFound, match="already protected"):
        archive.ask("protect", key_owner=None)
    (archive.host.folder / "a.key").unlink()
    request_id = archive.scene.ask(archive.host, archive.key_ids[:1])
    for agent in (second, third):
        agent.approve(archive.scene.vault_path, request_id, "mail1")
    assert archive.scene.recover(archive.host, request_id, archive.key_ids[0], "a.key")["changed"]


def test_a_share_that_got_its_layer_after_the_agents_were_asked_stays(archive):
    """Its agent has not seen whether it opens."""
    first, _second, third = archive.scene.agents
    with pytest.raises(OptionError, match="run the playbook agents first"):
        archive.ask("protect", key_owner=None)
    first.make_post_quantum_key()
    archive.office.run("share_protection", recovery_groups=archive.scene.groups())
    decision_id = archive.ask("protect", key_owner=None)
    archive.approve(decision_id, first)
    archive.approve(decision_id, third)
    third.make_post_quantum_key()
    archive.office.run("share_protection", recovery_groups=archive.scene.groups())
    assert archive.destroy(decision_id, purpose="protect") == ["not protected"] * 2
    with open_vault({"backend": "sqlite", "path": str(archive.scene.vault_path)}, True) as vault:
        assert len(vault.exists(vault.list("shares/"))) == 4 and len(vault.exists(vault.list("layered/"))) == 4


def test_an_agent_whose_new_share_does_not_open_approves_nothing(archive):
    first, second, _third = archive.scene.agents
    for agent in (first, second):
        agent.make_post_quantum_key()
    archive.office.run("share_protection", recovery_groups=archive.scene.groups())
    decision_id = archive.ask("protect", key_owner=None)
    (first.folder / "post-quantum.key").write_bytes((second.folder / "post-quantum.key").read_bytes())
    with pytest.raises(OpenError):
        archive.approve(decision_id, first)
    (first.folder / "post-quantum.key").unlink()
    with pytest.raises(OptionError, match="post_quantum_key: is missing"):
        archive.approve(decision_id, first)


def test_a_certificate_says_what_was_destroyed_and_where_copies_may_be(archive):
    decision_id = archive.ask("destroy")
    archive.approve(decision_id, *archive.scene.agents)
    copy = archive.scene.folder / "copy" / "vault.db"
    shutil.copytree(archive.scene.vault_path.parent, copy.parent)
    archive.scene.agents[0].prove(copy)
    archive.office.run("vault_merge", copy=str(copy))
    folder = archive.scene.folder
    options = {"certificate": str(folder / "destroyed.json"), "signing_key": str(folder / "office.key")}
    (folder / "destroyed.json").write_text("something else")
    with pytest.raises(OptionError, match="choose another path"):
        archive.office.run("key_destruction", decision_id=decision_id, **options)
    (folder / "destroyed.json").unlink()
    envelopes = set()
    for _run in range(2):
        archive.office.run("key_destruction", decision_id=decision_id, **options)
        envelope = (folder / "destroyed.json").read_bytes()
        envelopes.add(envelope)
        certificate = host_side.openssl("x509", "-in", folder / "office.pem", "-outform", "DER")
        said = json.loads(public_keys.verify(envelope, Destruction.PAYLOAD_TYPE, certificate))
        assert sorted(key["key_id"] for key in said["keys"]) == sorted(archive.key_ids)
        assert [each["action"] for each in said["copies"]] == ["merge"] and said["reason"] == "a test"
    assert len(envelopes) == 1, "a copy that was sent to somebody still fits"


def test_no_certificate_says_that_nothing_was_destroyed(archive):
    decision_id = archive.ask("destroy")
    archive.approve(decision_id, *archive.scene.agents)
    archive.hold()
    folder = archive.scene.folder
    options = {"certificate": str(folder / "destroyed.json"), "signing_key": str(folder / "office.key")}
    archive.office.run("key_destruction", decision_id=decision_id, **options)
    assert not (folder / "destroyed.json").exists()
