# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The advice of a run on the actions that its scope leaves out."""

from __future__ import annotations

from dataclasses import replace

import pytest
from rotation.planned_host import build_key, build_state

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.due_reasons import Check, Reason
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import left_out
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import (
    KeyPlan,
    NextStep,
    Upkeep,
    UpkeepStep,
)

ABSENT = [{"key": "/old.key", "state": "absent"}, {"key": "pkcs11:token=ops;object=old", "state": "absent"}]
EXPIRY = Reason(Check.EXPIRY, "it expires")


def build_differing_host(upkeep=UpkeepStep.PROTECT, step=NextStep.NONE, scope="rotate", issuer=None):
    plan = KeyPlan("current", step, left_out=(Upkeep(upkeep, "it differs"),))
    return build_state(build_key("/a.key", plan), scope=scope, declared=[{"key": "/a.key"}, *ABSENT], issuer=issuer)


def test_rotate_names_each_difference_and_each_key_that_should_be_absent(reported):
    state = build_differing_host()
    left_out.report_upkeep(state, left_out.list_absent_files(state))
    assert [(message.id, message.place) for message in reported] == [
        ("unapplied-change", "/old.key"),
        ("unapplied-change", "/a.key"),
    ]


@pytest.mark.parametrize(
    ("step", "count"), [(NextStep.CERTIFY, 1), (NextStep.PREPARE, 0), (NextStep.SWITCH, 0), (NextStep.FINISH, 0)]
)
def test_only_a_key_that_stays_is_named(reported, step, count):
    left_out.report_upkeep(build_differing_host(step=step), [])
    assert len(reported) == count


@pytest.mark.parametrize(
    ("upkeep", "issuer", "needs_operator"),
    [(UpkeepStep.REQUEST, None, True), (UpkeepStep.REQUEST, "self_signed", False), (UpkeepStep.PROTECT, None, False)],
)
def test_a_certificate_without_an_issuer_needs_the_operator(reported, upkeep, issuer, needs_operator):
    left_out.report_upkeep(build_differing_host(upkeep, issuer=issuer), [])
    assert ("have your CA sign" in reported[0].format()) is needs_operator


def test_a_run_with_upkeep_a_later_task_and_an_incident_give_no_advice_on_the_upkeep(reported):
    later = build_differing_host()
    later.progress.is_first = False
    incident = build_differing_host()
    incident.criteria = replace(incident.criteria, compromised=frozenset({"stolen"}))

    for state in (build_differing_host(scope="apply"), build_differing_host(scope="provision"), later, incident):
        assert left_out.list_absent_files(state) == []
        left_out.report_upkeep(state, ["/old.key"])
    assert reported == []


def test_absent_keys_are_not_sought_in_a_partial_run_or_on_a_host_that_needs_no_call():
    partial = build_differing_host()
    partial.params["only"] = ["/a.key"]
    assert left_out.list_absent_files(partial) == []
    assert left_out.list_absent_files(build_state(scope="rotate", declared=ABSENT)) == []


def test_provision_names_the_due_keys_that_its_upkeep_has_not_dealt_with(reported):
    reasons = {
        "/current.key": (),
        "/due.key": (EXPIRY, Reason(Check.ALGORITHM, "it has another algorithm")),
        "/banned.key": (Reason(Check.BANNED, "it is banned"),),
        "/certified.key": (EXPIRY,),
        "/stopped.key": (EXPIRY,),
    }
    keys = [build_key(key, KeyPlan("due", reasons=found)) for key, found in reasons.items()]
    state = build_state(*keys, scope="provision")
    state.progress.of("/stopped.key").is_stopped = True

    left_out.report_renewals(state, ["/certified.key"])

    assert [(message.id, message.cause) for message in reported] == [
        ("renewal-is-due", "/due.key is due for renewal: it expires")
    ]
