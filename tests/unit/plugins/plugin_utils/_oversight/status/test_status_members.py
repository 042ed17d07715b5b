# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each member of the status as data, for keys, agents and unfinished work that are given as values."""

from __future__ import annotations

import datetime
from dataclasses import replace
from types import SimpleNamespace

import pytest
import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultRolledBack
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import Row, Status
from ansible_collections.keyops.lifecycle.plugins.modules import archive_status
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership.roster import Agent, Roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability import assessment
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention import revision_retirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status import (
    certificate_states,
    deliveries,
    status_data,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status.activity import Activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.status.undeclared_items import (
    InventoryItems,
    ManagedKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.key_managers import Manager
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.obligations import Kind, Obligation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

HOSTS = ["mail"]
EXPIRES = "2099-01-01T00:00:00Z"
PROVEN = "2020-01-01T00:00:00Z"
ANNA = Agent("anna", "id-anna", "signer-anna", b"", ("office",), times.parse(EXPIRES), is_proven=True)
BEN = replace(ANNA, name="ben", agent_id="id-ben", signer_id="signer-ben")
NO_ACTIVITY = Activity(requests=[], decisions=[], drill=None, unreceipted={}, invalid=[])


@pytest.fixture(name="vault")
def _vault(tmp_path):
    with open_vault({"path": str(tmp_path / "vault.db")}) as vault:
        yield vault


def build_key_id(name):
    return name.encode().hex().ljust(64, "0")


def build_key(name, hosts=("mail",), holders=(ANNA, BEN), former=(), obstacle=None, deposits=None, **state):
    """Return the assessment of a key at /NAME that one agent can recover, with a revision for each of ``hosts``."""
    key_id = build_key_id(name)
    revisions = tuple(
        Record(key_id, number, "owner", "encryption", "rsa-3072", b"", host, f"/{name}")
        for number, host in enumerate(hosts, 1)
    )
    route = assessment.Route(revisions[-1], RecordedGroup("office", 1, "", ()), holders, holders, former, (), 2)
    key = assessment.ArchivedKey(key_id, revisions, **state)
    routes = () if obstacle else (route,)
    return assessment.Recoverability(key, obstacle, routes, former, deposits or {}, "write_off" in state)


def build_destroyed_key(name, **state):
    return build_key(name, obstacle=assessment.DESTROYED, is_destroyed=True, **state)


def build_survey(*keys, roster=None, **members):
    return Survey({item.key.key_id: item for item in keys}, roster or Roster([ANNA, BEN]), **members)


def read_status(vault, survey=None, **known):
    return status_data.read_status(vault, survey or build_survey(), [], HOSTS, [], **known)[0]


def tally(text, *examples):
    return {"text": text, "key_count": len(examples), "examples": list(examples)}


def list_steps(status):
    return [row["text"] for row in status["next"]]


def set_result(monkeypatch, module, reader, result):
    """Have a reader of the vault, which has its own tests, return this result."""
    monkeypatch.setattr(module, reader, lambda *_arguments: result)


def test_an_empty_vault_has_every_member_and_nothing_to_do(vault):
    status = read_status(vault)

    assert set(status) == set(Status.__annotations__)
    assert (status["format"], status["vault"], status["stale"]) == ("keyops-status/1", vault.address, None)
    assert status["problems"] == status["next"] == status["differences"] == []
    assert not any(status["disks"]["counts"].values())


def test_each_key_is_counted_and_listed_by_its_condition(vault):
    survey = build_survey(
        build_key("healthy"),
        build_key("risky", holders=(ANNA,)),
        build_key("damaged", obstacle=assessment.DAMAGED),
        build_key("accepted", hosts=["gone"], obstacle=assessment.DAMAGED, write_off="fire"),
        build_key("orphan", hosts=["first", "last"]),
        build_key("exposed", former=("carl", "dora")),
        build_key("held", holds=("lawsuit", "lawsuit"), freeze=SimpleNamespace(reason="signs")),
        build_destroyed_key("destroyed", holds=("closed case",)),
    )

    status = read_status(vault, survey)

    assert status["counts"] == {"recoverable": 5, "at_risk": 1, "not_recoverable": 1, "written_off": 1, "destroyed": 1}
    assert status["at_risk"] == [tally("group office cannot lose any of anna", "mail:/risky")]
    damage = "the sealed key or too many shares are missing or damaged"
    assert status["not_recoverable"] == [tally(damage, "mail:/damaged")]
    assert status["written_off"] == [tally("fire", "gone:/accepted")]
    assert status["without_host"] == [tally("last", "last:/orphan")]
    assert status["former_agents"] == [tally("carl, dora", "mail:/exposed")]
    assert status["holds"] == [tally("lawsuit", "mail:/held")]
    assert status["freezes"] == [tally("signs", "mail:/held")]
    assert [row["key_count"] for row in status["agents"]] == [5, 4]


def test_the_most_frequent_cause_comes_first_with_three_examples(vault):
    survey = build_survey(build_key("e", holds=("audit",)), *(build_key(name, holds=("lawsuit",)) for name in "abcd"))

    assert read_status(vault, survey)["holds"] == [
        {"text": "lawsuit", "key_count": 4, "examples": ["mail:/a", "mail:/b", "mail:/c"]},
        tally("audit", "mail:/e"),
    ]


def test_alarms_are_reported_only_for_keys_that_are_still_archived(vault):
    alarms.add(vault, {build_key_id(name): "signs" for name in ("archived", "destroyed", "unknown")})
    survey = build_survey(build_key("archived"), build_destroyed_key("destroyed"))

    assert read_status(vault, survey)["alarms"] == [tally("signs", "mail:/archived")]


@pytest.mark.parametrize(
    ("facts", "state", "last_proof"),
    [
        ({"proof": SimpleNamespace(created=PROVEN, failed=False)}, "proven", PROVEN),
        ({"proof": SimpleNamespace(created=PROVEN, failed=True), "is_proven": False}, "failed", PROVEN),
        ({"is_proven": False}, "unproven", None),
        ({"is_proven": False, "is_lost": True}, "lost", None),
    ],
)
def test_an_agent_is_described_with_the_state_of_their_keys(vault, facts, state, last_proof):
    (row,) = read_status(vault, build_survey(roster=Roster([replace(ANNA, **facts)])))["agents"]

    assert row == {
        "name": "anna",
        "agent_id": "id-anna",
        "groups": ["office"],
        "state": state,
        "last_proof": last_proof,
        "expires": EXPIRES,
        "key_count": 0,
    }


def test_each_escrow_group_with_a_deposit_is_listed(vault, monkeypatch):
    set_result(monkeypatch, status_data, "read_activity", replace(NO_ACTIVITY, unreceipted={"bank": EXPIRES}))
    keys = [build_key("a", deposits={"notary": "current"}), build_key("b", deposits={"notary": "absent"})]
    survey = build_survey(*keys, deposits=[SimpleNamespace(group="notary", created=PROVEN)])
    no_keys = {"current": 0, "outdated": 0, "unusable": 0, "absent": 0}

    assert read_status(vault, survey)["deposits"] == [
        {"group": "bank", "received": None, "awaiting_receipt": EXPIRES, "counts": no_keys},
        {
            "group": "notary",
            "received": PROVEN,
            "awaiting_receipt": None,
            "counts": {**no_keys, "current": 1, "absent": 1},
        },
    ]


def test_invalid_objects_of_every_kind_are_counted_in_one_problem(vault, monkeypatch):
    set_result(monkeypatch, status_data, "read_activity", replace(NO_ACTIVITY, invalid=["request"]))
    delivered = deliveries.read(vault, {}, [])
    delivered = replace(delivered, people=replace(delivered.people, damaged=["note"]))
    survey = build_survey(
        roster=Roster(problems=["unreadable agent"]),
        invalid=[SimpleNamespace(path="record")],
        hidden=[SimpleNamespace(path="misplaced")],
    )

    assert read_status(vault, survey, delivered=delivered)["problems"] == [
        "unreadable agent",
        "4 invalid object(s) in the vault were skipped, such as record",
    ]


@pytest.mark.parametrize(
    ("migration", "rollback", "stale"),
    [
        (SimpleNamespace(explain=lambda: "migrated"), ["rolled back"], "migrated"),
        (None, ["rolled back"], "rolled back"),
        (None, [], "bans are lost"),
    ],
)
def test_a_stale_vault_is_reported_with_its_most_basic_cause(vault, monkeypatch, migration, rollback, stale):
    set_result(monkeypatch, status_data.event_log, "find_migration", migration)
    set_result(
        monkeypatch, status_data.known_heads, "list_doubts", [Message("vault-rolled-back", text) for text in rollback]
    )
    set_result(monkeypatch, status_data.lost_bans, "find_error", VaultRolledBack("bans are lost"))

    assert read_status(vault)["stale"] == stale


def test_facts_that_the_caller_has_read_are_reported(vault):
    volume = {"host": "mail", "uuid": "1", "device": "/dev/a", "key_id": None, "state": "untested", "detail": ""}
    report = certificate_states.read_report(vault, HOSTS, [], (), InventoryItems())
    report.summary["unrecorded_hosts"] = ["web", "station"]
    row = {"host": "station", "state": "valid", "owner": "pia", "expires": EXPIRES}
    delivered = replace(deliveries.read(vault, {}, []), rows=[row])
    open_steps = [Obligation(Kind.FINISH_DEPARTURE, person="pia"), Obligation(Kind.REBUILD_HOST, host="mail")]

    status = read_status(vault, volumes=[volume], certificates=report, delivered=delivered, open_steps=open_steps)

    assert status["disks"]["examples"] == [volume]
    assert status["certificates"]["unrecorded_hosts"] == ["web"]
    assert status["unfinished_departures"] == ["pia"]


def test_an_unrecoverable_key_without_an_item_must_be_declared_first(vault, monkeypatch):
    items = InventoryItems()
    set_result(monkeypatch, items, "find_unrecoverable", {build_key_id("a"): ManagedKey("/a", Manager("mail"))})

    status = read_status(vault, build_survey(build_key("a", obstacle=assessment.DAMAGED)), items=items)

    assert list_steps(status)[0].startswith("Add mail:/a to keyops_keys")


def build_retirement(decision_id, key_name, start=None):
    """Return the destruction of a key's obsolete shares, which an agent has objected to."""
    archive = SimpleNamespace(key_id=build_key_id(key_name), list_old_agents=list)
    wait = replace(revision_retirement.RevisionRetirement(()).wait, start=start, objection="ben: too early")
    return revision_retirement.RevisionRetirement((archive,), decision_id, wait=wait)


def test_former_agents_are_not_retired_during_the_waiting_period(vault, monkeypatch):
    waiting = build_retirement("waiting", "a", times.now())
    set_result(monkeypatch, revision_retirement, "read", [waiting])

    status = read_status(vault, build_survey(build_key("a", former=("carl",))))

    end = times.format_time(waiting.wait.end)
    assert status["retirements"] == [
        {"id": "waiting", "key_count": 1, "former_agents": [], "not_before": end, "objection": "ben: too early"}
    ]
    assert "Retire the former agents." not in list_steps(status)


def test_former_agents_are_retired_after_the_waiting_period(vault, monkeypatch):
    due = build_retirement("due", "a", times.now() - datetime.timedelta(days=1000))
    set_result(monkeypatch, revision_retirement, "read", [due])

    status = read_status(vault)

    assert status["retirements"][0]["not_before"] is None
    assert list_steps(status) == ["Retire the former agents."]


def build_letter(step, subject_id):
    letter = SimpleNamespace(step=SimpleNamespace(name=step, subject_id=subject_id))
    return SimpleNamespace(letter=letter, describe=lambda: {"step": step, "subject": subject_id})


def test_letters_about_closed_requests_are_omitted_and_those_about_a_wait_are_optional(vault, monkeypatch):
    request = {"id": "open", "key_owner": "owner", "host": "mail", "possible": False, "drill": False}
    letters = [build_letter("approve", "closed"), build_letter("approve", "open"), build_letter("decide", "waiting")]
    set_result(monkeypatch, status_data, "read_activity", replace(NO_ACTIVITY, requests=[request]))
    set_result(monkeypatch, revision_retirement, "read", [build_retirement("waiting", "a", times.now())])
    set_result(monkeypatch, status_data.mailbox, "read_outstanding", letters)

    assert read_status(vault)["letters"] == [
        {"step": "approve", "subject": "open", "optional": False},
        {"step": "decide", "subject": "waiting", "optional": True},
    ]


def test_the_module_documents_every_member() -> None:
    returned = yaml.safe_load(archive_status.RETURN)
    assert returned["status"]["contains"].keys() == Status.__annotations__.keys()
    assert returned["results"]["contains"].keys() == Row.__annotations__.keys()
