# SPDX-License-Identifier: GPL-3.0-or-later

"""A key counts as served only if its own services run, whatever happens to those of other keys."""

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import (
    service_outcomes,
    service_states,
)


def evaluate(active_state, failures):
    row = {"key": "/www.key", "reload": ["nginx"], "restart": [], "pending": True, "only_check": False, "error": None}
    notification = service_outcomes.start([row])
    notification["expected"] = {"/www.key": ["nginx"], "/mail.key": ["postfix"]}
    after = service_states.read_states({"nginx": {"changed": False, "status": {"ActiveState": active_state}}})
    return service_outcomes.evaluate(row, notification, service_outcomes.Round(failures, after))


@pytest.mark.parametrize("active_state", ["failed", "inactive", "activating", "deactivating", "maintenance"])
def test_a_unit_that_is_not_active_is_down(active_state):
    verdict = evaluate(active_state, {})

    assert verdict.is_down
    assert verdict.blames_key


@pytest.mark.parametrize(("service", "is_blamed"), [("nginx", True), ("postfix", False)])
def test_a_failed_reload_concerns_only_the_keys_of_that_service(service, is_blamed):
    verdict = evaluate("active", {service: "exit status 1"})

    assert verdict.blames_key == is_blamed
    assert bool(verdict.failures) == is_blamed


@pytest.mark.parametrize("verbs", [("reload", "restart"), ("restart", "reload")])
def test_a_service_is_restarted_if_any_of_its_keys_needs_that(verbs):
    common = {"reload": [], "restart": [], "pending": True, "only_check": False, "error": None}
    notification = service_outcomes.start([{**common, "key": verb, verb: ["nginx"]} for verb in verbs])
    notification["expected"] = {verb: ["nginx"] for verb in verbs}
    before = service_states.read_states({"nginx": {"changed": False}})

    assert service_outcomes.plan_actions(notification, before) == [{"name": "nginx", "state": "restarted"}]


@pytest.mark.parametrize(("failures", "is_undecided"), [({}, True), ({"postfix": "exit status 1"}, False)])
def test_a_missed_deadline_leaves_the_outcome_open_unless_another_service_has_failed(failures, is_undecided):
    row = {
        "key": "/www.key",
        "reload": ["postfix"],
        "restart": ["nginx"],
        "pending": True,
        "only_check": False,
        "error": None,
    }
    notification = service_outcomes.start([row])
    notification["expected"] = {"/www.key": ["nginx", "postfix"]}
    after = service_states.read_states({"nginx": {"changed": True}, "postfix": {"changed": False}})
    outcome = service_outcomes.Round(failures, after, overdue={"nginx": "was not restarted within 10 seconds"})

    assert service_outcomes.evaluate(row, notification, outcome).is_undecided == is_undecided
