# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The check of documents: the vectors, and a message for everything that the library jsonschema refuses."""

from __future__ import annotations

import copy
import json
import sys
from pathlib import Path

import jsonschema
import pytest
from harness import soak
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import PolicyError
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage.usages import SIGNING
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading, policy_schema

FILES = sorted((Path(__file__).resolve().parents[4] / "vectors" / "policy").glob("*.json"))
VECTORS = {path.stem: json.loads(path.read_text()) for path in FILES}
SCHEMA = policy_schema.read_schema()
LIBRARY = jsonschema.Draft202012Validator(SCHEMA)


def test_the_schema_is_one() -> None:
    jsonschema.Draft202012Validator.check_schema(SCHEMA)


@pytest.mark.parametrize("name", VECTORS)
def test_vector(name: str) -> None:
    """Every mistake at its place, one for each place, in one error; and the library refuses the same documents."""
    vector = VECTORS[name]
    mistakes = policy_schema.find_errors(vector["document"])
    assert sorted(place for place, text in mistakes) == sorted(vector.get("places", []))
    assert LIBRARY.is_valid(vector["document"]) is (vector["expected"] == "ok") is (not mistakes)
    if mistakes:
        with pytest.raises(PolicyError) as caught:
            policy_loading.load_policy(vector["document"])
        for place, text in mistakes:
            assert f"policy{'.' if place else ''}{place}: {text}" in str(caught.value)


_VALUES = st.one_of(
    *(st.none(), st.booleans(), st.integers(-1, 3), st.sampled_from([0.5, 2.0, 10**30, float("nan")])),
    st.sampled_from(
        ["", "never", "required", "rsa-3072", "rsa-3072+", "ed25519", "0640", "0640\n", "2y", "file", "x" * 70]
    ),
    st.sampled_from([[], {}, ["rsa-3072"], ["ed25519", "ed25519"], [[]], {"value": None}, {"value": "2y", "a": 1}]),
)


def _places(value: object, place: tuple = ()) -> list[tuple]:
    """Every place in a document, as the steps to it."""
    steps = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    return [place, *(inner for step, item in steps for inner in _places(item, (*place, step)))]


def _changed(whole: object, place: tuple, value: object, name: str | None) -> object:
    """The document with another value at a place, or under another name there."""
    if not place:
        return value
    changed = copy.deepcopy(whole)
    inner = changed
    for step in place[:-1]:
        inner = inner[step]
    if name is not None and isinstance(inner, dict):
        inner[name] = inner.pop(place[-1])
    else:
        inner[place[-1]] = value
    return changed


@settings(max_examples=soak.times(40, 2000), deadline=None, suppress_health_check=[HealthCheck.too_slow])
@given(st.data())
def test_changed_documents_are_explained_or_loaded(data: st.DataObject) -> None:
    documents = [
        VECTORS["ok-team"]["document"],
        policy_loading.read_profile("cabf-smime"),
        VECTORS["several"]["document"],
    ]
    value = data.draw(st.sampled_from(documents))
    for dummy in range(data.draw(st.integers(1, 2))):
        names = st.none() | st.sampled_from(
            ["algorithms", "archive", "value", "signature", "key_agreement", "name", "x"]
        )
        value = _changed(value, data.draw(st.sampled_from(_places(value))), data.draw(_VALUES), data.draw(names))
    accepted = LIBRARY.is_valid(value)
    assert (not policy_schema.find_errors(value)) is accepted, value
    if accepted:
        policy = policy_loading.load_policy(value)
        assert {policy.get_rules(usage)["archive"].value for usage in SIGNING} == {"never"}, "rule 1"


def test_what_is_no_json_is_refused_with_its_place() -> None:
    mistakes = policy_schema.find_errors(
        {"extends": "default", "usages": {"signature": {"owners": [b"root"], "archive": object}}}
    )
    assert [place for place, dummy in mistakes] == ["usages.signature.owners[0]", "usages.signature.archive"]


@pytest.mark.parametrize("text", ["-----BEGIN PRIVATE KEY-----" + "M" * 60, "x" * 61])
def test_long_texts_are_not_quoted(text: str) -> None:
    """A key that is pasted into the wrong place is not told again."""
    for value in ({"extends": text}, {"usages": {"signature": {"algorithms": [text], "archive": text}}}):
        assert all(text not in message for dummy, message in policy_schema.find_errors(value))


def test_errors_are_explained_in_document_order() -> None:
    rules = {"owners": ["a", "a"], "minimum_agents": 0, 5: 1, "archiv": 1, "protection": [], "export": {"note": 1}}
    errors = dict(policy_schema.find_errors({"all_usages": rules, "extends": "defalt"}))
    assert errors.pop("all_usages.5").startswith("is unknown; expected one of algorithms, ")
    assert list(errors.items()) == [
        ("all_usages.owners[1]", '"a" occurs twice in the list'),
        ("all_usages.minimum_agents", "must be at least 1"),
        ("all_usages.archiv", "is unknown (did you mean archive?)"),
        ("all_usages.protection", "must not be empty"),
        ("all_usages.export", "value is missing"),
        ("all_usages.export.note", "must be string, not integer"),
        ("extends", f'"defalt" is not one of {", ".join(policy_loading.PROFILES)} (did you mean default?)'),
    ]


def test_only_a_document_needs_the_library(monkeypatch: pytest.MonkeyPatch) -> None:
    with_library = policy_loading.load_policy({"extends": "cnsa-2.0"})
    monkeypatch.setitem(sys.modules, "jsonschema", None)
    assert policy_loading.load_policy("cnsa-2.0") == with_library
    with pytest.raises(PolicyError, match="jsonschema on the controller") as caught:
        policy_loading.load_policy({"extends": "cnsa-2.0"})
    assert "requirements.txt" in caught.value.remedy.text
