# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Nothing is destroyed on a mistyped name, in a restored backup, by the requester's own vote, or halfway."""

import contextlib
import datetime
import json
import shutil
import sqlite3

import pytest
from agents import company

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    DestroyedRefused,
    ObjectNotFound,
    OptionError,
    QuorumNotReached,
    VaultRolledBack,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.decision_statement import (
    DecisionApproval,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import decisions, destroyed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import sqlite
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.controller_state import get_state_directory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="firm")
def _firm(tmp_path):
    firm = company.Company(tmp_path, company.enrol(tmp_path / "people"))
    firm.key_id = firm.archive("mail1")
    return firm


def decide(firm, purpose="destroy"):
    decision_id = firm.ask_decision(purpose, firm.key_id)
    for name in ("ben", "carl"):
        firm.people[name].decide(firm.path, decision_id)
    return decision_id


def destroy(firm, decision_id, **options):
    return firm.controller.run("key_destruction", decision_id=decision_id, **options)["results"][0]["state"]


def hold(firm, reason="a lawsuit"):
    firm.controller.run("key_hold", keys=[firm.key_id], reason=reason)


def merge(firm, **options):
    return firm.controller.run("vault_merge", **options)


def read_row(firm):
    return firm.read_status()["keys"][firm.key_id]


@contextlib.contextmanager
def lost_by_a_restore(firm):
    """Yields the path of a copy that will have what the block does; the vault will not."""
    backup, newer = shutil.copy(firm.path, firm.directory / "backup.db"), firm.directory / "newer.db"
    yield str(newer)
    shutil.copy(firm.path, newer)
    shutil.copy(backup, firm.path)


def mistype(digits):
    return ("0" if digits[0] != "0" else "1") + digits[1:]


def test_typed_names_must_exist(firm):
    decision_id = decide(firm)
    with pytest.raises(ObjectNotFound, match=firm.key_id):
        firm.controller.run("key_hold", keys=[firm.key_id, mistype(firm.key_id)], reason="a lawsuit")
    with pytest.raises(ObjectNotFound, match="did you mean owner"):
        firm.controller.run("key_hold", key_owner="onwer", reason="a lawsuit")
    with pytest.raises(ObjectNotFound, match=firm.key_id):
        firm.ask_decision("destroy", mistype(firm.key_id))
    with pytest.raises(ObjectNotFound, match=decision_id):
        destroy(firm, mistype(decision_id))
    with pytest.raises(AgentUnknown, match="did you mean anna"):
        company.story.Agent("ana", firm.people["anna"].folder).decide(firm.path, decision_id)
    with pytest.raises(VaultUnavailable):
        merge(firm, copy=str(firm.directory / "no-such.db"))
    assert read_row(firm)["holds"] == []


def test_a_restored_backup_destroys_nothing_until_the_rollback_is_accepted(firm):
    decision_id = decide(firm)
    with lost_by_a_restore(firm) as newer:
        hold(firm)
    for dummy in range(40):  # the log grows past the lost event, and old heads are pruned
        firm.people["anna"].prove(firm.path)
    with pytest.raises(VaultRolledBack):
        destroy(firm, decision_id)
    assert firm.read_status()["status"]["stale"] and len(list(get_state_directory().glob("heads/*/*"))) < 40
    assert not any(step["command"] for step in firm.read_status()["status"]["next"])
    for word in ("no", "False", "yes"):
        with pytest.raises(OptionError):
            merge(firm, accept_rollback=word)
    assert firm.controller.run("fleet_audit", gathered={}, weak_keys="off")["audit"]["findings"][0]["id"] == "KL021"
    assert merge(firm, copy=newer, accept_rollback="a test", check_mode=True)["changed"] and not read_row(firm)["holds"]
    assert merge(firm, copy=newer)["changed"] and not merge(firm, copy=newer)["changed"]
    assert merge(firm, accept_rollback="a test")["changed"] and not merge(firm, accept_rollback="a test")["changed"]
    assert destroy(firm, decision_id) == "held" and not firm.read_status()["status"]["stale"]
    assert [row["possible"] for row in firm.read_status()["status"]["decisions"]] == [False]
    with open_vault({"path": str(firm.path)}) as vault:
        assert event_log.verify(vault).events[-1].action == "accept_rollback"


def test_a_backup_at_another_path_and_an_expected_head_count_too(firm):
    decision_id = decide(firm)
    with pytest.raises(VaultRolledBack):
        destroy(firm, decision_id, expected_heads=[{"number": 99, "digest": "1" * 64}])
    elsewhere = shutil.copy(firm.path, firm.directory / "elsewhere.db")
    hold(firm)
    with pytest.raises(VaultRolledBack):
        destroy(firm, decision_id, vault={"path": str(elsewhere)})


def test_an_exercise_with_a_copy_and_a_new_vault_are_no_rollback(firm):
    assert firm.recover(firm.path, "mail1", ["anna", "ben"]) and not firm.read_status()["status"]["stale"]
    firm.path.unlink()
    firm.key_id = firm.archive("mail2")
    assert destroy(firm, decide(firm)) == "destroyed"


def test_a_recovery_warns_and_goes_on(firm):
    with lost_by_a_restore(firm):
        hold(firm)
    host = firm.scene.machine("new")
    request_id = firm.scene.ask(host, [firm.key_id], owner="owner")
    for name in ("anna", "ben"):
        firm.people[name].approve(firm.path, request_id, "owner")
    result = firm.scene.recover(host, request_id, firm.key_id)
    assert result["changed"] and "keyops_accept_rollback" in result["warnings"][-1]


def test_a_revived_key_is_destroyed_again_even_after_its_decision_expired(firm, monkeypatch):
    with lost_by_a_restore(firm) as newer:
        decision_id = decide(firm)
        destroy(firm, decision_id)
    later = times.now() + datetime.timedelta(days=8)
    monkeypatch.setattr(times, "now", lambda: later)
    assert merge(firm, copy=newer, accept_rollback="a test")["rejected"] == []
    assert read_row(firm)["obstacle"] == "condemned"
    with pytest.raises(DestroyedRefused):
        firm.scene.ask(firm.scene.machine("new"), [firm.key_id], owner="owner")
    assert destroy(firm, decision_id) == read_row(firm)["obstacle"] == "destroyed"


def test_a_request_in_the_backup_does_not_recover_a_revived_key(firm):
    host = firm.scene.machine("new")
    request_id = firm.scene.ask(host, [firm.key_id], owner="owner")
    for name in ("anna", "ben"):
        firm.people[name].approve(firm.path, request_id, "owner")
    with lost_by_a_restore(firm) as newer:
        destroy(firm, decide(firm))
    merge(firm, copy=newer)
    with pytest.raises(DestroyedRefused):
        firm.scene.recover(host, request_id, firm.key_id)


def test_another_decision_about_a_revived_key_names_the_one_to_complete(firm):
    with lost_by_a_restore(firm) as newer:
        decision_id = decide(firm)
        destroy(firm, decision_id)
    merge(firm, copy=newer, accept_rollback="a test")
    result = firm.controller.run("key_destruction", decision_id=firm.ask_decision("destroy", firm.key_id))
    assert result["results"][0]["state"] == "not approved"
    assert f"keyops_decision_id={decision_id}" in result["left"][-1]


def test_a_mark_without_a_quorum_is_not_merged(firm):
    decision_id = firm.ask_decision("destroy", firm.key_id)
    with lost_by_a_restore(firm) as newer, open_vault({"path": str(firm.path)}) as vault:
        destroyed_archives.mark(vault, [firm.key_id], decision_id)
        vault.destroy(vault.list("sealed/"))
    assert merge(firm, copy=newer)["rejected"] == [f"destroyed/{firm.key_id}"] and read_row(firm)["recoverable"]


@pytest.mark.parametrize("own", [[], ["the tax office"]])
def test_a_merged_release_covers_only_holds_that_the_agents_saw(firm, own):
    with lost_by_a_restore(firm) as newer:
        hold(firm)
        firm.controller.run("key_hold", state="absent", decision_id=decide(firm, "lift_hold"))
    for reason in own:
        hold(firm, reason)
    merge(firm, copy=newer)
    assert read_row(firm)["holds"] == (own and [*own, "a lawsuit"])


def test_a_release_fails_if_a_hold_came_since(firm):
    hold(firm)
    decision_id = decide(firm, "lift_hold")
    hold(firm, "the tax office")
    with pytest.raises(QuorumNotReached):
        firm.controller.run("key_hold", state="absent", decision_id=decision_id)


def test_the_requester_has_no_vote_where_the_quorum_is_counted(firm):
    own = firm.people["anna"].folder
    signing = {"signing_key": str(own / "signing.key"), "signing_certificate": (own / "signing.pem").read_text()}
    asked = firm.controller.run("decision_request", purpose="destroy", key_owner="owner", reason="a test", **signing)
    decision_id, agent_id = asked["decision_id"], firm.people["anna"].prove(firm.path)["agent_id"]
    vote = DecisionApproval(decision_id, "destroy", agent_id, "2026-01-31T12:00:00Z").sign(
        read_private_key(signing["signing_key"], None, "")
    )
    with open_vault({"path": str(firm.path)}) as vault:
        decisions.add_approval(vault, decision_id, agent_id, vote)
    firm.people["ben"].decide(firm.path, decision_id)
    assert destroy(firm, decision_id) == "not approved"
    firm.people["carl"].decide(firm.path, decision_id)
    assert destroy(firm, decision_id) == "destroyed"


def test_an_idle_reader_stops_a_destruction_before_it_starts(firm, monkeypatch):
    monkeypatch.setattr(sqlite, "READER_TIMEOUT", 0.05)
    decision_id = decide(firm)
    with contextlib.closing(sqlite3.connect(firm.path)) as reader:
        before = dict(reader.execute("SELECT path, content FROM object"))
        with pytest.raises(VaultUnavailable):
            destroy(firm, decision_id)
        assert dict(reader.execute("SELECT path, content FROM object")) == before
    assert destroy(firm, decision_id) == "destroyed"
    on_disk = b"".join(path.read_bytes() for path in firm.path.parent.iterdir())
    assert not [path for path in before if path.startswith(("sealed/", "shares/")) and before[path][-32:] in on_disk]


def test_the_certificate_lists_the_encrypted_shares_that_remain(firm):
    request_id = firm.scene.ask(firm.scene.machine("new"), [firm.key_id], owner="owner")
    firm.people["ben"].approve(firm.path, request_id, "owner")
    firm.hand_over("office", "anna", "emil")
    path = firm.directory / "certificate.json"
    destroy(firm, decide(firm), certificate=str(path), signing_key=str(firm.directory / "people/officer.key"))
    (left,) = json.loads(canonical.decode_base64(json.loads(path.read_text())["payload"]))["remaining"]
    assert [name.split("/")[1] for name in left["encrypted_shares"]] == [request_id, "handover"]
    assert left["records"] == [f"records/{firm.key_id}/{number}" for number in (1, 2)]


def test_no_acceptance_in_the_log_hides_an_expected_head_from_a_destruction(firm):
    decision_id = decide(firm)
    with lost_by_a_restore(firm):
        hold(firm)
        with open_vault({"path": str(firm.path)}) as vault:
            head = event_log.read_head(vault)
    merge(firm, accept_rollback="anyone can write this")

    with pytest.raises(VaultRolledBack, match="keyops_known_lost_heads"):
        destroy(firm, decision_id, expected_heads=[{"number": head.number, "digest": head.digest}])


def test_merging_the_backup_itself_is_reported_and_the_newer_copy_can_follow(firm):
    with lost_by_a_restore(firm) as newer:
        key_id = firm.archive("mail2")
    assert "INCOMPLETE" not in str(merge(firm, copy=newer, accept_rollback="a test", check_mode=True))

    assert "INCOMPLETE" in str(merge(firm, copy=str(firm.directory / "backup.db"), accept_rollback="a test")["summary"])

    merge(firm, copy=newer, accept_rollback="a test")
    assert key_id in firm.read_status()["keys"]
