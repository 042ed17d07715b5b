# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The declared calls fit their modules, and their results and failures survive the journal."""

import importlib
import json
import re

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import remedies
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import HostError, KeyLost
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import failures
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_calls import IS_COMPLETE
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.revocation_offers import Offer
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands import calls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.errands.errand import Answer


def test_each_module_has_the_options_of_its_calls():
    assert len(calls.__annotations__) > 10
    types = {**vars(calls), "Offer": Offer}
    for name, annotation in calls.__annotations__.items():
        call = getattr(calls, name)
        options = types[re.match(r"Call\[(\w+),", annotation)[1]]
        module = importlib.import_module(f"....modules.{call.module}", calls.__package__)
        assert {*options.__annotations__, *call.common} <= set(module.ARGUMENT_SPEC), name


@pytest.mark.parametrize(
    ("members", "is_complete"),
    [({}, True), ({"failed": True}, False), ({"failed": True, IS_COMPLETE: True}, True)],
)
def test_only_the_action_can_call_a_failed_result_complete(members, is_complete):
    result = calls.APPLY.read({"changed": True, "certified": {}, "diff": [], **members})

    assert result.is_complete is is_complete
    assert result.values == {"certified": {}}
    assert IS_COMPLETE not in result.raw


def test_a_failure_carries_its_remedy_to_another_process():
    error = KeyLost("it is gone", remedies.offer("restore it", "repeat"))
    stored = json.dumps(Answer(failure=Failure.of_error(error)).dump())

    failure = Answer.load(json.loads(stored)).failure.add_context("/a.key", HostError)

    assert failures.defer([None, failure]) == {
        "fails_later": True,
        "msg": "/a.key: it is gone. Remedy: restore it",
        "error_class": "KeyLost",
        "remedies": [{"text": "restore it", "action": "repeat"}],
    }
    assert failures.defer([None]) == {}
