# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every rule of the archive, without a vault and without a host."""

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
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing.sealed_keys import (
    RecoveryAgent,
    RecoveryGroup,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.archive_decisions import (
    ArchiveSpec,
    decide,
    list_to_seal,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.keys_in_vault import KeysInVault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.records import RecordProblem

KEY = "a" * 64
TERMS = ArchiveSpec("anna", ())
ARCHIVE = Record(
    key_id=KEY,
    number=1,
    key_owner="anna",
    usage="key_transport",
    algorithm="rsa-3072",
    public_key=b"",
    host="mail1",
    place="/a.key",
    created="2026-01-01T00:00:00Z",
    sealed_key="b" * 64,
    certificates=(b"old",),
    groups=(),
)


def known(*records: Record | RecordProblem, whole: bool = True, signs: bool = False, frozen: str = "") -> KeysInVault:
    numbers = {(KEY, record.number) for record in records if isinstance(record, Record)} if whole else set()
    return KeysInVault(frozenset({KEY} if signs else ()), {KEY: frozen} if frozen else {}, {KEY: records}, numbers)


def row(**facts: object) -> dict:
    usual = {
        "key": "/a.key",
        "key_id": KEY,
        "algorithm": "ec-p256",
        "usage": "key_transport",
        "refusal": None,
        "receipt": "b" * 64,
    }
    return {**usual, "stays_inside": None, "lost": False, **facts}


SIGNS = {"class": "SigningCertificateRefused", "message": "it signs"}
STAYS = {"class": "NotWrappable", "message": "it stays"}


@pytest.mark.parametrize(
    ("facts", "vault", "terms", "expected"),
    [
        ({}, known(), TERMS, ("seal", None, False)),
        ({}, known(ARCHIVE), TERMS, ("archived", None, False)),
        ({}, known(ARCHIVE, whole=False), TERMS, ("seal", None, False)),
        ({}, known(RecordProblem("records/x", "edited")), TERMS, ("seal", None, False)),
        ({"receipt": None}, known(ARCHIVE), TERMS, ("seal", None, False)),
        ({"usage": "key_agreement"}, known(ARCHIVE), TERMS, ("seal", None, False)),
        ({}, known(ARCHIVE), ArchiveSpec("bert", ()), ("seal", None, False)),
        ({"key_id": None}, known(), TERMS, ("seal", None, False)),
        ({"key_id": None, "lost": True}, known(), TERMS, ("lost", None, False)),
        ({"refusal": SIGNS}, known(), TERMS, ("refused", "SigningCertificateRefused", False)),
        ({"refusal": SIGNS}, known(ARCHIVE), TERMS, ("refused", "SigningCertificateRefused", True)),
        ({"refusal": STAYS}, known(ARCHIVE), TERMS, ("refused", "NotWrappable", False)),
        ({}, known(signs=True), TERMS, ("refused", "SigningRegisterRefused", False)),
        ({}, known(ARCHIVE, signs=True), TERMS, ("refused", "SigningRegisterRefused", True)),
        ({}, known(frozen="it signed"), TERMS, ("refused", "FrozenRefused", False)),
        ({"stays_inside": "as it is"}, known(ARCHIVE), TERMS, ("archived", None, False)),
        (
            {"stays_inside": "as it is"},
            known(ARCHIVE),
            ArchiveSpec("bert", ()),
            ("refused", "RestoredNotWrappable", False),
        ),
        ({"stays_inside": "as it is"}, known(), TERMS, ("refused", "NotWrappable", False)),
    ],
)
def test_each_rule(facts: dict, vault: KeysInVault, terms: ArchiveSpec, expected: tuple) -> None:
    (decision,) = decide([row(**facts)], {KEY: (b"old",)}, vault, terms)
    refusal = decision.refusal["class"] if decision.refusal else None
    assert (decision.state, refusal, decision.is_alarm) == expected


def certify(key: Ed25519PrivateKey) -> bytes:
    name = x509.Name.from_rfc4514_string("CN=anna")
    start, end = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2026, 2027))
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), start, end)
    return builder.sign(key, None).public_bytes(Encoding.DER)


@pytest.mark.parametrize(
    ("facts", "after_renewal", "after_new_key"),
    [
        ({}, "seal", "seal"),
        ({"key": "luks:3f6c1a52-8f0e-4d5b-9c57-0b6a1e2d7c44"}, "archived", "seal"),
        ({"stays_inside": "as it is"}, "archived", "refused"),
    ],
)
def test_renewed_agents_matter_only_if_a_key_can_be_sealed(facts: dict, after_renewal: str, after_new_key: str) -> None:
    signing_key = Ed25519PrivateKey.generate()
    recorded = RecordedAgent("anna", "1" * 64, b"old", certify(signing_key))
    vault = known(replace(ARCHIVE, groups=(RecordedGroup("office", 1, "", (recorded,)),)))
    renewed = RecoveryAgent("anna", "1" * 64, "", b"new", certify(signing_key))
    for agent, expected in (
        (renewed, after_renewal),
        (replace(renewed, agent_id="2" * 64), after_new_key),
        (replace(renewed, signing_certificate=certify(Ed25519PrivateKey.generate())), after_new_key),
    ):
        terms = ArchiveSpec("anna", (RecoveryGroup("office", 1, (agent,)),))
        assert decide([row(**facts)], {KEY: (b"old",)}, vault, terms)[0].state == expected


@pytest.mark.parametrize("needs_import", [False, True])
def test_only_an_imported_key_is_given_up_if_its_agents_lack_a_quorum(needs_import: bool) -> None:
    certificate = certify(Ed25519PrivateKey.generate())
    recorded = RecordedAgent("anna", "1" * 64, b"old", certificate)
    vault = known(replace(ARCHIVE, groups=(RecordedGroup("office", 1, "", (recorded,)),)))
    successor = RecoveryAgent("dora", "2" * 64, "", b"new", certificate)
    terms = ArchiveSpec("anna", (RecoveryGroup("office", 1, (successor,)),))

    (decision,) = decide([row(stays_inside="as it is", needs_import=needs_import)], {KEY: (b"old",)}, vault, terms)

    assert ("set archive: false in its item" in decision.refusal["message"]) == needs_import


def test_a_new_certificate_makes_a_new_revision() -> None:
    (decision,) = decide([row()], {KEY: (b"new", b"old")}, known(ARCHIVE), TERMS)
    assert (decision.state, decision.outdated) == ("seal", ("certificates",))


def test_an_archive_of_another_host_is_none_that_is_outdated() -> None:
    (decision,) = decide([row(receipt=None)], {KEY: (b"new",)}, known(ARCHIVE), ArchiveSpec("bert", ()))
    assert (decision.state, decision.outdated) == ("seal", ())


def test_the_first_refusal_of_a_key_stays() -> None:
    terms = ArchiveSpec(
        "anna", (), find_policy_refusal=lambda usage: {"class": "PolicyRefused", "message": f"no {usage}"}
    )
    decisions = decide([row(refusal=SIGNS), row()], {KEY: ()}, known(), terms)
    assert [decision.refusal["class"] for decision in decisions] == ["SigningCertificateRefused", "PolicyRefused"]


def test_a_key_in_several_files_is_sealed_once() -> None:
    decisions = decide([row(key="/a.p12"), row(key="/b.p12"), row(key_id=None)], {KEY: ()}, known(), TERMS)
    assert [decision.row["key"] for decision in list_to_seal(decisions)] == ["/a.p12"]
