# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An algorithm of the table is known wherever keys need it: what is missing would show on the day of a loss."""

from __future__ import annotations

import dataclasses
import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import dsa, ec, rsa
from harness import post_quantum_support

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import algorithms, errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import (
    explicit_curve,
    generate,
    identity,
    possession,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import signing_proof

PLUGINS = Path(__file__).parents[5] / "plugins"
SCHEMA = PLUGINS / "plugin_utils" / "_policy" / "policy.schema.json"
#: docs/internals/extending.md, "An algorithm", names these.
PLACES = {
    "doc_fragments/private_key.py",
    "doc_fragments/rotation.py",
    "module_utils/_base/algorithms.py",
    "plugin_utils/_policy/policy.schema.json",
    "plugin_utils/_policy/profiles/default.yml",
}


@pytest.mark.parametrize("word", algorithms.ALGORITHMS)
def test_every_key_that_signs_has_its_hash(word: str) -> None:
    signs = word.startswith(("rsa-", "ec-"))
    assert bool(algorithms.choose_signature_hash(word)) == signs


@pytest.mark.parametrize("word", algorithms.ALGORITHMS)
def test_a_policy_can_name_it(word: str) -> None:
    definitions = json.loads(SCHEMA.read_text())["$defs"]
    assert re.search(definitions["algorithms"]["items"]["pattern"], word)
    wanted = {"signature": "signing", "key_transport": "transport", "key_agreement": "agreement"}
    for usage in set(algorithms.get_usages(word)) & set(wanted):
        assert re.search(definitions[f"{wanted[usage]}_algorithms"]["items"]["pattern"], word)


def test_a_curve_in_numbers_is_the_curve_by_its_name() -> None:
    assert set(explicit_curve._OID_BY_DIGEST.values()) == set(algorithms.CURVES)


@pytest.mark.parametrize("word", algorithms.ALGORITHMS)
def test_an_algorithm_that_can_only_sign_has_no_nonsigning_usage(word: str) -> None:
    possible = set(algorithms.get_usages(word))
    assert possible and algorithms.can_only_sign(word) == (not possible & set(algorithms.NONSIGNING))
    assert algorithms.can_only_agree(word) == (possible == {"key_agreement"})
    for usage in algorithms.USAGES:
        if usage in possible:
            algorithms.check_usage(usage, word)
        else:
            with pytest.raises(errors.AlgorithmError):
                algorithms.check_usage(usage, word)


@pytest.mark.parametrize("word", ["ec-secp256k1", "dsa", "rsassa-pss", "ml-kem-512", "2.16.840.1.101.3.4.3.20", "x"])
def test_other_types_have_no_usage(word: str) -> None:
    assert algorithms.get_usages(word) == ()


@pytest.mark.parametrize("word", ["ec-brainpoolp384r1", "x448"])
def test_a_new_algorithm_touches_five_files(word: str) -> None:
    """Lists of algorithms elsewhere would have these words, too."""
    files = [path for path in PLUGINS.rglob("*") if path.suffix in (".py", ".json", ".yml")]
    naming = {str(path.relative_to(PLUGINS)) for path in files if word in path.read_text(encoding="utf-8")}
    assert naming <= PLACES
    assert [place for place in PLACES if not (PLUGINS / place).exists()] == []


#: One RSA size stands for all, because they share a row.
SUPPORTED = ["rsa-2048", *(word for word, row in algorithms.BY_NAME.items() if row.usages)]
if not post_quantum_support.IS_AVAILABLE:
    SUPPORTED = [word for word in SUPPORTED if not word.startswith("ml-")]


def generate_key(word: str):
    if word == "rsa-2048":
        return rsa.generate_private_key(65537, 2048)
    row = algorithms.BY_NAME[word]
    if row.oid in algorithms.CURVES:
        return ec.generate_private_key(row.curve())
    return row.get_key_class("Private").generate()


@pytest.mark.parametrize("word", SUPPORTED)
def test_a_key_object_finds_its_row(word: str) -> None:
    key = generate_key(word)
    row = algorithms.find_by_name(word)
    assert row is not None
    assert algorithms.find_by_key(key, "Private") is row
    assert algorithms.find_by_key(key.public_key(), "Public") is row
    assert algorithms.find_by_key(key.public_key(), "Private") is None


@pytest.mark.parametrize("word", SUPPORTED)
def test_every_usage_has_a_working_proof_of_possession(word: str) -> None:
    key = generate_key(word)
    public_key = key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    key_id = identity.key_id(public_key)
    for usage in algorithms.get_usages(word):
        algorithms.check_can_generate(word, usage)
        if usage in algorithms.SIGNING:
            signing_proof.verify(signing_proof.prove(key, key_id), public_key, key_id)
        else:
            challenge, expected = possession.generate_challenge(public_key, key_id)
            assert possession.answer_challenge(key, key_id, challenge) == expected


@pytest.mark.parametrize(("usage", "missing"), [("signature", "signature_scheme"), ("key_agreement", "challenge")])
def test_a_row_without_a_proof_generates_no_key(usage: str, missing: str, monkeypatch: pytest.MonkeyPatch) -> None:
    incomplete = dataclasses.replace(algorithms.BY_NAME["ec-p256"], **{missing: ""})
    monkeypatch.setitem(algorithms.BY_NAME, "ec-p256", incomplete)
    with pytest.raises(errors.AlgorithmError, match="no proof of possession"):
        generate.generate([("ec-p256", usage)])


def test_a_signing_type_that_cannot_sign_statements_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    unimplemented = dataclasses.replace(algorithms.BY_NAME["ed448"], signature_scheme="unimplemented")
    monkeypatch.setattr(algorithms, "_RFC8410_TYPES", (unimplemented,))
    with pytest.raises(errors.PossessionNotProven):
        generate.generate([("ed448", "signature")])
    with pytest.raises(errors.PossessionNotProven):
        signing_proof.prove(generate_key("ed448"), "0" * 64)


def test_existing_keys_without_a_signing_usage_have_no_signing_proof() -> None:
    for key in (generate_key("x25519"), generate_key("ec-secp256k1"), dsa.generate_private_key(1024)):
        assert signing_proof.prove(key, "0" * 64) is None
        with pytest.raises(errors.PossessionNotProven):
            signing_proof.require_proof(key, "0" * 64)


def test_a_curve_without_a_row_verifies_but_has_no_usage(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(algorithms._BY_CURVE_NAME, "secp384r1")
    row = algorithms.find_by_key(generate_key("ec-p384"), "Private")
    assert row.signature_scheme == algorithms.ECDSA
    assert not row.usages
    assert not row.for_agents


def test_the_types_of_agents_keys_are_those_of_the_stored_formats() -> None:
    words = {word for word, row in algorithms.BY_NAME.items() if row.for_agents}
    assert words == {"ec-p256", "ec-p384", "ec-p521", "ed25519", "ed448"}


def test_the_table_does_not_import_cryptography() -> None:
    code = f"import sys; sys.path = {sys.path!r}; import {algorithms.__name__}; sys.exit('cryptography' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], check=True)
