# SPDX-License-Identifier: GPL-3.0-or-later

"""A unit counts as served only if it was really notified, and has been seen running since."""

from types import SimpleNamespace
from unittest import mock

import pytest
from plays import problem_ends

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning import (
    service_outcomes,
    service_reloads,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_services

KEY = "/www.key"


class Host:
    """One key and its units. Each call of the service manager finds a unit's next status; the last one remains."""

    def __init__(self, action, statuses, verify=None, check_mode=False):
        self.statuses = statuses
        self.check_mode = check_mode
        self.host = "web1"
        self.params = {"keys": [{"key": KEY, "verify": verify}]}
        self.row = {
            "key": KEY,
            "reload": [],
            "restart": [],
            action: list(statuses),
            "pending": True,
            "only_check": False,
            "error": None,
            "version": "1",
        }
        self.properties = {}
        self.pauses = []
        self.notified = []

    def manage(self, name, state, is_query):
        remaining = self.statuses[name]
        status = remaining.pop(0) if len(remaining) > 1 else remaining[0]
        active_state, _separator, restarts = status.partition(" ")
        if active_state == "unknown":
            return {"failed": True, "msg": "no such unit"}
        if not is_query and active_state != "reloading":  # Ansible would send a start
            self.notified.append((name, state))
        properties = {"ActiveState": active_state, "NRestarts": restarts or "0", **self.properties.get(name, {})}
        return {"changed": not is_query, "status": properties}

    def call(self, _step, request, **_options):
        units = set(request["parts"]).union(*request["parts"].values())
        row = {"key": KEY, "awaited": [], "commanded": [], "actions": {}}
        return SimpleNamespace(relay={KEY: [name for name in request["running"] if name in units]}, results=[row])

    def notify(self, settling_time=10):
        """Run one round, and return the key's verdict."""
        self.notification = notification = service_outcomes.start([self.row])

        def run_step(observed):
            return {**key_services._record_attempt(self, notification, observed), "notification": notification}

        pending = {"services": service_outcomes.list_services([self.row]), "notification": notification}
        with mock.patch.object(service_reloads, "sleep", self.pauses.append), messages.hold() as reported:
            result = service_reloads.reload(pending, run_step, self.manage, settling_time, self.check_mode)
        self.reported = reported
        self.warnings = [message.cause for message in reported]
        return service_outcomes.evaluate(self.row, notification, service_outcomes.read_round(result["observed"]))


@pytest.mark.parametrize(("action", "state"), [("reload", "reloaded"), ("restart", "restarted")])
@pytest.mark.parametrize("statuses", [["reloading", "active"], ["active", "reloading", "active"]])
def test_a_reloading_unit_is_notified_once_it_has_finished(action, state, statuses):
    host = Host(action, {"web": list(statuses)})

    assert host.notify(settling_time=0).failures == ()
    assert (host.notified, host.pauses) == ([("web", state)], [1])


@pytest.mark.parametrize("verify", [None, {"port": 443}])
def test_units_that_keep_reloading_share_one_limit_and_do_not_hold_up_others(verify):
    host = Host("reload", {"web": ["reloading"], "proxy": ["refreshing"], "mail": ["active"]}, verify)
    verdict = host.notify()

    assert [message.split()[2] for message in verdict.failures] == ["web", "proxy"]
    assert not (verdict.blames_key or verdict.verifies)
    assert (host.notified, sum(host.pauses)) == ([("mail", "reloaded")], 60)


@pytest.mark.parametrize(
    ("later", "verify", "failures"),
    [
        ("active", None, ()),
        ("failed", None, ("web is not running",)),
        ("reloading", None, ("web is still reloading after 60 seconds; restart it if it is stuck",)),
        ("reloading", {"port": 443}, ()),
    ],
)
def test_a_reload_counts_only_once_it_has_ended_unless_verify_decides(later, verify, failures):
    host = Host("reload", {"web": ["active", "active", "reloading", later]}, verify)

    assert host.notify().failures == failures


@pytest.mark.parametrize("later", ["failed", "inactive", "activating", "active 1"])
def test_a_unit_that_exits_within_the_settling_time_is_down(later):
    host = Host("restart", {"web": ["active", "active", "active", later], "mail": ["active 3"]})
    verdict = host.notify()

    assert [message.startswith("web is not running") for message in verdict.failures] == [True]
    assert verdict.is_down and verdict.blames_key
    assert host.pauses == [10]


@pytest.mark.parametrize(
    ("action", "status", "options"),
    [
        ("reload", "active", {}),
        ("restart", "inactive", {}),
        ("restart", "active", {"verify": {"port": 443}}),
        ("restart", "active", {"check_mode": True}),
        ("restart", "reloading", {"check_mode": True}),
    ],
)
def test_nothing_else_waits(action, status, options):
    host = Host(action, {"web": [status]}, **options)
    host.notify()

    assert host.pauses == []


def test_each_idle_service_has_its_reason():
    host = Host("reload", {"a": ["inactive"], "b": ["failed"], "c": ["unknown"], "d": ["active"]})
    host.notify()

    reasons = {"a": "it is stopped", "b": "it had failed before", "c": "it is unknown"}
    assert host.notification["not_notified"] == {KEY: reasons}


def test_the_services_of_a_key_without_its_certificate_are_named():
    common = {"reload": ["web"], "restart": [], "pending": False, "error": None, "key_id": "1"}
    rows = [{**common, "key": "/ready", "version": "1"}, {**common, "key": KEY, "version": None}]
    notification = service_outcomes.start(rows)
    service_outcomes.note_unready_keys(notification, rows)

    assert notification["not_notified"] == {KEY: {"web": "the key has no matching certificate"}}


@pytest.mark.parametrize("seconds", [-1, 3601, float("nan")])
def test_a_settling_time_out_of_range_is_refused(seconds):
    with pytest.raises(OptionError, match="keyops_settling_time must be from 0 to 3600"):
        service_reloads.check_settling_time(seconds)


@pytest.mark.parametrize(
    ("later", "is_down", "pauses"),
    [
        (["active"], False, [10]),
        (["deactivating", "activating", "active"], False, [1, 2, 10]),
        (["failed"], True, [10]),
        (["active", "active", "failed"], True, [10]),
        (["active", "active", "active 1"], True, [10]),
    ],
)
def test_the_indirect_parts_of_a_unit_without_a_process_are_observed(later, is_down, pauses):
    host = Host("restart", {"all.target": ["active"]})
    host.statuses.update({"db.service": ["active"], r"db@a\x2db.service": ["active", *later]})
    host.properties = {
        "all.target": {"Id": "all.target", "ConsistsOf": "db.service backup.timer"},
        "db.service": {"Type": "oneshot", "ConsistsOf": r'"db@a\\x2db.service" all.target'},
    }

    assert host.notify().is_down == is_down
    assert (host.notified, host.pauses, host.warnings) == ([("all.target", "restarted")], pauses, [])


@pytest.mark.parametrize(
    ("properties", "verify", "warns"),
    [
        ({"Type": "oneshot"}, None, True),
        ({"Type": "forking", "SubState": "exited"}, None, True),
        ({"Type": "oneshot", "ConsistsOf": "stopped.service"}, None, True),
        ({"Type": "oneshot"}, {"port": 443}, False),
        ({"Type": "notify", "ConsistsOf": "never-queried.service"}, None, False),
    ],
)
def test_a_unit_without_any_process_needs_verify(properties, verify, warns):
    host = Host("reload", {"web": ["active"]}, verify)
    host.statuses["stopped.service"] = ["inactive"]
    host.properties["web"] = properties

    assert host.notify().failures == ()
    assert any("only verify" in warning for warning in host.warnings) == warns


PART = "db@main.service"


@pytest.mark.parametrize(
    ("action", "dependencies", "can_reload", "verify", "is_reported"),
    [
        ("reload", ["ConsistsOf"], "yes", None, True),
        ("reload", ["ConsistsOf"], "yes", {"port": 443}, False),
        ("reload", ["ConsistsOf", "PropagatesReloadTo"], "yes", None, False),
        ("reload", ["ConsistsOf", "PropagatesReloadTo"], "no", None, True),
        ("reload", ["PropagatesReloadTo"], "yes", None, False),
        ("restart", ["ConsistsOf"], "no", None, False),
        ("restart", ["PropagatesReloadTo"], "yes", None, True),
    ],
)
def test_a_part_counts_as_notified_only_if_systemd_passes_the_action_on(
    action, dependencies, can_reload, verify, is_reported
):
    host = Host(action, {"db": ["active"]}, verify)
    host.statuses[PART] = ["active"]
    host.properties = {"db": {"Type": "oneshot", **dict.fromkeys(dependencies, PART)}, PART: {"CanReload": can_reload}}

    assert host.notify().failures == ()
    assert list(host.notification["not_notified"].get(KEY, {})) == [PART] * is_reported
    assert [f"of db on to {PART}" in warning for warning in host.warnings] == [True] * is_reported


def test_a_reload_must_be_passed_on_at_every_level():
    host = Host("reload", {"all.target": ["active"]})
    host.statuses.update({"db.service": ["active"], PART: ["active"]})
    host.properties = {
        "all.target": {"Id": "all.target", "ConsistsOf": "db.service"},
        "db.service": {"Type": "oneshot", "ConsistsOf": PART, "PropagatesReloadTo": PART},
    }
    host.notify()

    assert list(host.notification["not_notified"][KEY]) == [PART]


@pytest.mark.parametrize("name", [PART, "db@main"])
def test_naming_the_part_ends_the_problem(name):
    host = Host("reload", {"db": ["active"]})
    host.statuses.update({name: ["active"], PART: ["active"]})
    host.properties = {"db": {"Type": "oneshot", "ConsistsOf": PART}, name: {"Id": PART}}

    def notify():
        host.notified.clear()
        host.notify()
        messages.report(*host.reported)

    run = problem_ends.call(notify)
    problem_ends.check("service-part-not-notified", run, "name it in", lambda _: host.row["reload"].append(name))

    assert host.notified == [("db", "reloaded"), (name, "reloaded")]
    assert (host.warnings, host.notification["not_notified"]) == ([], {})


def test_a_unit_that_dies_of_a_propagated_reload_is_down():
    host = Host("reload", {"db": ["active"]})
    host.statuses[PART] = ["active", "failed"]
    host.properties["db"] = {"Type": "oneshot", "PropagatesReloadTo": PART}

    assert host.notify().failures == (f"{PART} is not running",)


def test_the_start_limits_of_a_unit_and_its_running_parts_are_reset_before_a_restart():
    limit = {"StartLimitBurst": "5"}
    host = Host("restart", {"db": ["active"]})
    host.statuses.update({PART: ["active"], "broken.service": ["failed"]})
    host.properties = {"db": {"Type": "oneshot", "ConsistsOf": f"{PART} broken.service", **limit}}
    host.properties.update({PART: limit, "broken.service": limit})

    assert host.notify().failures == ()
    assert host.notified == [("db", service_reloads.RESET), (PART, service_reloads.RESET), ("db", "restarted")]


@pytest.mark.parametrize(
    ("statuses", "failures"),
    [
        (["active", "unknown", "active"], []),
        (["active", "unknown", "unknown", "active"], [True]),
    ],
)
def test_a_failed_reset_is_reported_only_if_the_restart_fails_too(statuses, failures):
    host = Host("restart", {"web": list(statuses)})
    host.properties["web"] = {"StartLimitBurst": "5"}

    assert ["reset-failed web had failed" in failure for failure in host.notify().failures] == failures


def test_a_unit_that_cannot_reload_gets_no_action_and_does_not_blame_the_key():
    host = Host("reload", {"web": ["active"], "mail": ["active"]})
    host.properties = {"web": {"CanReload": "no"}, "mail": {"StartLimitBurst": "5"}}
    verdict = host.notify()

    assert host.notified == [("mail", "reloaded")]
    assert verdict.failures and not (verdict.blames_key or verdict.is_down or verdict.verifies)
    assert [step["action"] for step in verdict.remedy.steps] == ["correct"]
    assert list(host.notification["not_notified"][KEY]) == ["web"]
