# SPDX-License-Identifier: GPL-3.0-or-later

"""The second step of key_archive seals the challenged keys, unless they have changed since the first step."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
from agents.memory_archive import build_agent_option

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    NotWrappable,
    SigningUsageRefused,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import key_sealing
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving.examined_keys import ExaminedKey


class Store:
    """Says what it was asked to do with a key."""

    def seal(self, job):
        return f"sealed for {job.key_owner} with {job.challenge}"

    def prove_possession(self, job):
        return f"answer to {job.challenge}"


def build_key(key_id, key_owner=None, refusal=None):
    evidence = SimpleNamespace(facts=SimpleNamespace(key_id=key_id))
    return ExaminedKey({"key_owner": key_owner}, evidence, usage="key_agreement", refusal=refusal)


@pytest.fixture
def run_step(monkeypatch):
    def run(keys, challenged_ids, **request):
        request["challenges"] = {key_id: f"challenge {key_id}" for key_id in challenged_ids}
        group = {"name": "office", "threshold": 1, "agents": [build_agent_option("anna")]}
        params = {"recovery_groups": [group], "minimum_threshold": 1, "key_owner": "mail1"}
        task = SimpleNamespace(params=params, read_relay=lambda _step: request)
        monkeypatch.setattr(key_sealing, "examine_keys", lambda *_arguments, **_options: (keys, []))
        return key_sealing.run(task, SimpleNamespace(get=lambda _item: Store()))

    return run


def test_only_the_challenged_keys_are_sealed_each_for_its_owner(run_step):
    lost = ExaminedKey({"key_owner": None}, lost=True)
    result = run_step([lost, build_key("a"), build_key("b", "mail2"), build_key("c")], ["a", "b"])
    sealed = {"a": "sealed for mail1 with challenge a", "b": "sealed for mail2 with challenge b"}
    assert result.relay == {"sealed": sealed}
    assert not result.changed


def test_a_key_that_was_replaced_between_the_steps_is_an_error(run_step):
    with pytest.raises(StateError, match="was replaced"):
        run_step([build_key("b")], ["a"])


@pytest.mark.parametrize("refusal", [None, NotWrappable("not extractable")])
def test_a_key_need_not_be_wrappable_to_answer_a_challenge(run_step, refusal):
    result = run_step([build_key("a", refusal=refusal)], ["a"], answers_only=True)
    assert result.relay == {"sealed": {}, "answers": {"a": "answer to challenge a"}}


@pytest.mark.parametrize(
    ("error_class", "answers_only"), [(SigningUsageRefused, False), (SigningUsageRefused, True), (NotWrappable, False)]
)
def test_a_refusal_since_the_first_step_stops_the_step(run_step, error_class, answers_only):
    with pytest.raises(error_class):
        run_step([build_key("a", refusal=error_class("refused"))], ["a"], answers_only=answers_only)
