# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The archive's rules for tokens, shared keys and declined handovers, and the remedies that its refusals offer."""

from __future__ import annotations

import datetime
from dataclasses import replace

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.sealed_keys import (
    RecoveryAgent,
    RecoveryGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving.presealed_keys import hash_settings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import archive_decisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.archive_decisions import ArchiveSpec
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.keys_in_vault import KeysInVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.records import RecordProblem

KEY_ID = "a" * 64
SEALED = "b" * 64
OTHER_SEALED = "c" * 64
LOCATION = "pkcs11:token=hsm;object=mail"
STAYS = "it is unextractable"
SIGNS = {"class": "SigningCertificateRefused", "message": "it signs"}
NOT_WRAPPABLE = {"class": "NotWrappable", "message": STAYS}

ANNA = RecoveryAgent("anna", "1" * 64, "", b"encryption", b"signing")
DORA = replace(ANNA, name="dora", agent_id="2" * 64)
RECORDED_ANNA = RecordedAgent("anna", ANNA.agent_id, b"encryption", b"signing")
OFFICE = RecoveryGroup("office", 1, (ANNA,))
ARCHIVE = Record(
    key_id=KEY_ID,
    number=1,
    key_owner="mail",
    usage="key_transport",
    algorithm="rsa-3072",
    public_key=b"",
    host="mail1",
    place=LOCATION,
    sealed_key=SEALED,
    certificates=(b"old",),
    groups=(RecordedGroup("office", 1, "", (RECORDED_ANNA,)),),
)
WITHOUT_CERTIFICATE = replace(ARCHIVE, certificates=())

SPEC = ArchiveSpec("mail", (OFFICE,), host="mail1")
NEW_OWNER = replace(SPEC, key_owner="sales")
NEW_AGENT = replace(SPEC, groups=(replace(OFFICE, agents=(DORA,)),))
NEW_GROUP = replace(SPEC, groups=(OFFICE, replace(OFFICE, name="board")))
DECLINED = replace(NEW_AGENT, declined_handovers={DORA.agent_id: Message("handover-declined", "dora was declined")})
SHARER = replace(SPEC, key_owner="mail2", host="mail2", shared_locations=(LOCATION,))

PRESEALED = {"sealed_key": SEALED, "settings": hash_settings("mail", (OFFICE,))}


def vault_with(*revisions, **facts):
    intact = frozenset((KEY_ID, revision.number) for revision in revisions if isinstance(revision, Record))
    return replace(KeysInVault(frozenset(), {}, {KEY_ID: revisions}, intact), **facts)


def host_row(**facts):
    usual = {"key_id": KEY_ID, "algorithm": "rsa-3072", "receipt": SEALED}
    return {**archive_decisions.predict_new_key(LOCATION, "key_transport"), **usual, **facts}


def decide_rows(vault, rows, spec=SPEC, owners=()):
    return archive_decisions.decide(rows, {KEY_ID: (b"old",)}, vault, spec, owners)


def decide(vault, spec=SPEC, **facts):
    (decision,) = decide_rows(vault, [host_row(**facts)], spec)
    return decision


def outcome(decision):
    """Return the error class of a refused key, and the state of any other."""
    return decision.refusal["class"] if decision.state == "refused" else decision.state


def certify_new_key():
    key = Ed25519PrivateKey.generate()
    name = x509.Name.from_rfc4514_string("CN=anna")
    start, end = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2026, 2027))
    return (
        x509.CertificateBuilder(name, name, key.public_key(), 1, start, end).sign(key, None).public_bytes(Encoding.DER)
    )


@pytest.mark.parametrize(("usage", "expected"), [("key_transport", "seal"), ("signature", "SigningUsageRefused")])
def test_a_key_that_check_mode_has_not_generated_is_decided_by_its_usage(usage, expected):
    row = archive_decisions.predict_new_key(LOCATION, usage)
    (decision,) = decide_rows(vault_with(), [row], SHARER)
    assert outcome(decision) == expected
    assert decision.refusal is None or f"the declared usage is {usage}" in decision.refusal["message"]


def test_the_owner_of_an_item_replaces_that_of_the_task():
    decisions = decide_rows(vault_with(), [host_row(), host_row()], owners=["sales", None])
    assert [decision.key_owner for decision in decisions] == ["sales", "mail"]


@pytest.mark.parametrize(
    ("facts", "error_class", "reason"),
    [
        ({"destroyed": {KEY_ID}}, "DestroyedRefused", "destroy its archive"),
        ({"registered": {KEY_ID}}, "SigningRegisterRefused", "signing register"),
        ({"frozen": {KEY_ID: "it signed"}}, "FrozenRefused", "it signed"),
    ],
)
def test_the_vault_refuses_a_key_unless_the_host_already_has(facts, error_class, reason):
    decision = decide(vault_with(**facts))
    assert outcome(decision) == error_class
    assert reason in decision.refusal["message"]
    assert decide(vault_with(**facts), refusal=SIGNS).refusal == SIGNS


def test_a_policy_without_objection_lets_the_key_be_sealed():
    assert outcome(decide(vault_with(), replace(SPEC, find_policy_refusal=lambda usage: None))) == "seal"


@pytest.mark.parametrize(
    ("facts", "expected"),
    [({}, False), ({"stays_inside": STAYS}, True), ({"refusal": NOT_WRAPPABLE}, True), ({"refusal": SIGNS}, False)],
)
def test_a_key_is_unextractable_only_if_nothing_else_is_against_it(facts, expected):
    assert archive_decisions.is_unextractable(host_row(**facts)) is expected


@pytest.mark.parametrize("facts", [{"refusal": NOT_WRAPPABLE, "usage": None}, {"stays_inside": STAYS}])
def test_a_sharer_proves_possession_and_takes_over_the_first_archive(facts):
    later = replace(ARCHIVE, number=2, key_owner="sales", sealed_key=OTHER_SEALED)
    decision = decide(vault_with(ARCHIVE, later), SHARER, receipt=None, **facts)
    assert (decision.state, decision.revision, decision.key_owner) == ("seal", ARCHIVE, "mail")
    assert decision.needs_proof
    assert decision.row["refusal"] is None


@pytest.mark.parametrize(
    ("archive", "spec", "facts", "expected"),
    [
        (ARCHIVE, replace(SHARER, shared_locations=()), {}, "NotWrappable"),
        (replace(ARCHIVE, wrapping="aes-kwp"), SHARER, {}, "NotWrappable"),
        (ARCHIVE, SHARER, {"refusal": SIGNS}, "SigningCertificateRefused"),
        (ARCHIVE, SHARER, {"usage": "key_agreement"}, "RestoredNotWrappable"),
        (ARCHIVE, replace(SHARER, key_owner="sales"), {}, "RestoredNotWrappable"),
    ],
)
def test_only_a_matching_key_that_was_generated_in_memory_is_shared(archive, spec, facts, expected):
    facts = {"receipt": None, "refusal": NOT_WRAPPABLE, **facts}
    assert outcome(decide(vault_with(archive), spec, **facts)) == expected


@pytest.mark.parametrize(
    ("archive", "facts", "outdated"),
    [
        (ARCHIVE, {"receipt": None, "presealed": PRESEALED}, ()),
        (replace(WITHOUT_CERTIFICATE, host="mail2"), {}, ("certificates",)),
    ],
)
def test_an_imported_key_reuses_a_sealed_key_that_its_host_knows(archive, facts, outdated):
    decision = decide(vault_with(archive), stays_inside=STAYS, **facts)
    assert (decision.revision, decision.outdated, decision.needs_proof) == (archive, outdated, True)


@pytest.mark.parametrize("changes", [{"sealed_key": OTHER_SEALED}, {"wrapping": "aes-kwp"}, {"key_owner": "sales"}])
def test_a_presealed_key_is_stored_if_no_archive_has_it(changes):
    decision = decide(vault_with(replace(ARCHIVE, **changes)), stays_inside=STAYS, receipt=None, presealed=PRESEALED)
    assert (decision.state, decision.revision, decision.needs_proof) == ("seal", None, False)


@pytest.mark.parametrize(
    ("revisions", "facts", "error_class", "remedy"),
    [
        ((), {}, "NotWrappable", "Restore those settings"),
        ((), {"presealed": None}, "NotWrappable", "set archive: false"),
        ((), {"receipt": SEALED}, "NotWrappable", "set archive: false"),
        ((ARCHIVE,), {}, "RestoredNotWrappable", "recover it again"),
    ],
)
def test_old_settings_are_the_remedy_only_for_a_presealed_key_never_archived(revisions, facts, error_class, remedy):
    facts = {"stays_inside": STAYS, "receipt": None, "presealed": PRESEALED, **facts}
    decision = decide(vault_with(*revisions), NEW_OWNER, **facts)
    assert outcome(decision) == error_class
    assert remedy in decision.refusal["message"]


@pytest.mark.parametrize(
    ("archive", "spec", "is_revised", "outdated"),
    [
        (WITHOUT_CERTIFICATE, SPEC, True, ("certificates",)),
        (replace(WITHOUT_CERTIFICATE, host="mail2"), SPEC, False, ("certificates",)),
        (WITHOUT_CERTIFICATE, NEW_OWNER, False, ("key_owner", "certificates")),
        (ARCHIVE, NEW_AGENT, False, ("recovery_groups",)),
    ],
)
def test_only_its_own_host_adds_a_certificate_without_sealing_again(archive, spec, is_revised, outdated):
    decision = decide(vault_with(archive), spec)
    assert (decision.state, decision.revision is not None, decision.outdated) == ("seal", is_revised, outdated)


def test_after_a_declined_handover_an_archive_keeps_its_groups():
    assert outcome(decide(vault_with(ARCHIVE), DECLINED)) == "archived"
    assert outcome(decide(vault_with(), DECLINED)) == "seal"


@pytest.mark.parametrize(
    ("changes", "beginning"),
    [
        ({"key_owner": "sales"}, "it is not archived again"),
        ({"unrecoverable_key_ids": {KEY_ID}}, "the agents in the inventory cannot recover it"),
    ],
)
def test_after_a_declined_handover_a_key_is_not_sealed_again(changes, beginning):
    decision = decide(vault_with(ARCHIVE), replace(DECLINED, **changes))
    assert outcome(decision) == "HandoverDeclinedRefused"
    assert decision.refusal["message"].startswith(beginning)
    assert decision.refusal["message"].endswith("dora was declined")


def test_an_agent_is_new_if_no_revision_names_it():
    agent_ids = [ANNA.agent_id, DORA.agent_id]
    assert archive_decisions.find_new_agents(KEY_ID, vault_with(ARCHIVE), agent_ids) == [DORA.agent_id]


def test_an_ml_kem_key_is_not_sealed_without_the_post_quantum_layer():
    assert outcome(decide(vault_with(), algorithm="ml-kem-768")) == "PostQuantumLayerRefused"


@pytest.mark.parametrize(
    ("vault", "facts", "is_listed"),
    [
        (vault_with(), {}, True),
        (vault_with(), {"algorithm": "ed25519"}, True),
        (vault_with(), {"algorithm": "ed448"}, False),
        (vault_with(), {"signing_usage": None}, False),
        (vault_with(), {"refusal": None}, False),
        (vault_with(registered={KEY_ID}), {}, False),
        (vault_with(ARCHIVE), {}, False),
    ],
)
def test_a_refused_signing_key_is_registered_once_if_it_could_be_archived_later(vault, facts, is_listed):
    row = host_row(**{"refusal": SIGNS, "signing_usage": "signature", **facts})
    listed = archive_decisions.list_to_register(decide_rows(vault, [row, row]), vault)
    assert [decision.index for decision in listed] == ([0] if is_listed else [])


def test_only_an_existing_key_without_an_archive_is_listed_to_seal():
    rows = [host_row(), host_row(key_id=None), host_row(receipt=None), host_row(receipt=None)]
    listed = archive_decisions.list_to_seal(decide_rows(vault_with(ARCHIVE), rows))
    assert [decision.index for decision in listed] == [2]


@pytest.mark.parametrize(("facts", "count"), [({}, 1), ({"refusal": SIGNS}, 0), ({"key_id": None}, 0)])
def test_an_invalid_record_is_listed_once_if_its_key_may_be_archived(facts, count):
    problem = RecordProblem("records/2", "edited")
    vault = vault_with(ARCHIVE, problem)
    decisions = decide_rows(vault, [host_row(**facts), host_row(**facts)])
    assert archive_decisions.list_invalid_records(decisions, vault) == [problem] * count


def test_an_archived_key_that_signs_raises_an_alarm_unless_only_its_token_says_so():
    decision = decide(vault_with(ARCHIVE), refusal=SIGNS)
    assert (outcome(decision), decision.is_alarm) == (SIGNS["class"], True)
    assert decision.refusal["message"].startswith("it signs. ALARM")

    decision = decide(vault_with(ARCHIVE), refusal=SIGNS, without_mark=None)
    assert (decision.refusal, decision.is_alarm) == (SIGNS, False)


@pytest.mark.parametrize(
    ("known", "is_alarm"),
    [({}, False), ({"destroyed": frozenset({KEY_ID})}, False), ({"registered": frozenset({KEY_ID})}, True)],
)
def test_the_wrong_kind_of_encryption_raises_an_alarm_only_with_evidence_in_the_vault(known, is_alarm):
    refusal = {"class": "UsageConflictRefused", "message": "conflict"}
    assert decide(vault_with(ARCHIVE, **known), refusal=refusal).is_alarm
    decision = decide(vault_with(ARCHIVE, **known), refusal=refusal, wrong_encryption=True)
    assert (outcome(decision), decision.is_alarm) == ("UsageConflictRefused", is_alarm)


def test_a_key_that_was_never_wrappable_can_be_used_without_an_archive():
    decision = decide(vault_with(), refusal=NOT_WRAPPABLE)
    assert outcome(decision) == "NotWrappable"
    (remedy,) = decision.refusal["remedies"]
    assert (remedy["option"], remedy["value"]) == ("archive", "false")


def test_a_missing_receipt_is_replaced_by_a_recovery_for_the_latest_owner():
    vault = vault_with(ARCHIVE, replace(ARCHIVE, number=2, key_owner="sales"))
    decision = decide(vault, refusal=NOT_WRAPPABLE)
    assert outcome(decision) == "NotWrappable"
    (remedy,) = decision.refusal["remedies"]
    assert (remedy["action"], remedy["keyops_key_owner"]) == ("verify_archive", "sales")


@pytest.mark.parametrize(
    ("spec", "needs_import", "advice", "remedies"),
    [
        (NEW_OWNER, False, f"{STAYS}. Remedy: To archive it with these settings", ["recover_extractable"]),
        (NEW_GROUP, False, "the new group board,", ["recover_extractable"]),
        (NEW_AGENT, False, "To change the agents", ["run", "recover_extractable"]),
        (NEW_OWNER, True, "imported as unextractable", ["key_owner"]),
        (NEW_GROUP, True, "the new group board,", ["recover"]),
        (NEW_AGENT, True, "If too few agents", ["run", "recover", "archive", "through_memory"]),
    ],
)
def test_the_remedy_for_an_outdated_unextractable_key_depends_on_the_change(spec, needs_import, advice, remedies):
    decision = decide(vault_with(ARCHIVE), spec, stays_inside=STAYS, needs_import=needs_import)
    assert outcome(decision) == "RestoredNotWrappable"
    assert advice in decision.refusal["message"]
    offered = decision.refusal["remedies"]
    assert [remedy.get("option", remedy["action"]) for remedy in offered] == remedies


def test_the_recovery_in_place_names_the_key_and_its_owner():
    decision = decide(vault_with(ARCHIVE), NEW_GROUP, stays_inside=STAYS, needs_import=True)
    for needed in ("keyops_request_keys", KEY_ID, LOCATION, "keyops_key_owner"):
        assert needed in decision.refusal["message"]


@pytest.mark.parametrize(
    ("wrapping", "stays_inside", "expected"),
    [
        ("", None, "archived"),
        ("", STAYS, "archived"),
        ("aes-kwp", None, "seal"),
        ("aes-kwp", STAYS, "RestoredNotWrappable"),
    ],
)
def test_a_new_wrapping_key_of_an_agent_outdates_only_a_wrapped_archive(wrapping, stays_inside, expected):
    agent = replace(ANNA, wrapping_certificate=certify_new_key())
    spec = replace(SPEC, groups=(replace(OFFICE, agents=(agent,)),))
    decision = decide(vault_with(replace(ARCHIVE, wrapping=wrapping)), spec, stays_inside=stays_inside)
    assert outcome(decision) == expected
