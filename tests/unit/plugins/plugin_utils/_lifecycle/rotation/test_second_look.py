# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""When the renewals of a host wait for a second look."""

from __future__ import annotations

from dataclasses import replace
from unittest import mock

import pytest
from rotation.planned_host import build_key, build_state

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import RotationRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.messages import Message
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.outcomes import Outcome
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import ca_lineages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations.certification import Certified
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.provisioning.pass_results import PassOutcome
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation import second_look
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import KeyPlan, NextStep
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.upkeep import Kept

CURRENT = KeyPlan("current")
DUE = KeyPlan("due", NextStep.PREPARE)
REFUSED = KeyPlan("current", problem=RotationRefused("it cannot be replaced"))
NEW = build_key("/new.key", KeyPlan("missing", is_first=True))


def keep_up(*touched, changed=False):
    """Return an upkeep that is complete."""
    return Kept(PassOutcome(Outcome(changed=changed), certified=Certified()), touched=set(touched))


@pytest.fixture(name="announce", autouse=True)
def _announce():
    with mock.patch.object(ca_lineages, "announce_coming_change") as announce:
        yield announce


@pytest.mark.parametrize("plan", [CURRENT, DUE])
def test_the_renewals_follow_an_idle_upkeep_at_once(plan, announce):
    assert not second_look.is_needed(build_state(build_key("/a.key", plan)), keep_up())
    announce.assert_not_called()


@pytest.mark.parametrize(("plan", "is_due"), [(CURRENT, False), (DUE, True)])
def test_a_due_ca_waits_and_is_announced(plan, is_due, announce):
    state = build_state(build_key("/ca.key", plan, "certificate_signing"))
    assert second_look.is_needed(state, keep_up()) is is_due
    assert announce.called is is_due


@pytest.mark.parametrize(("plan", "is_due"), [(CURRENT, False), (DUE, True)])
def test_a_due_key_waits_if_it_depends_on_other_hosts(plan, is_due):
    shared = build_state(build_key("/a.key", plan, shared_hsm=True))
    member = build_state(build_key("/a.key", plan), declared=[{"key": "/a.key", "ca_file": "/ca.pem"}])
    assert [second_look.is_needed(state, keep_up()) for state in (shared, member)] == [is_due, is_due]


def test_the_renewals_wait_for_a_ca_that_the_run_creates():
    state = build_state(build_key("/a.key", CURRENT))
    state.awaiting_ca.add("/a.key")
    assert second_look.is_needed(state, keep_up())


@pytest.mark.parametrize("outcome", [PassOutcome(), PassOutcome(certified=Certified(), fatal=Outcome())])
def test_the_renewals_wait_after_an_incomplete_upkeep(outcome):
    assert second_look.is_needed(build_state(build_key("/a.key", CURRENT)), Kept(outcome))


@pytest.mark.parametrize("kept", [keep_up(NEW.key), keep_up(changed=True)], ids=["touched", "changed"])
@pytest.mark.parametrize(
    ("other", "is_needed"),
    [
        (build_key("/a.key", CURRENT), False),
        (build_key("/a.key", REFUSED), False),
        (build_key("/a.key", CURRENT, "certificate_signing"), False),
        (build_key("/a.key", CURRENT, old=[{"retire": False}]), False),
        (build_key("/a.key", CURRENT, old=[{"retire": True}]), True),
        (build_key("/a.key", CURRENT, next_key_id="next"), True),
        (build_key("/a.key", CURRENT, shared_hsm=True), True),
        (build_key("/a.key", DUE), True),
    ],
)
def test_after_a_change_only_a_host_with_further_work_is_observed_again(kept, other, is_needed):
    assert second_look.is_needed(build_state(NEW, other), kept) is is_needed


@pytest.mark.parametrize(
    ("key", "is_needed"),
    [
        (build_key("/a.key", CURRENT), False),
        (build_key("/a.key", replace(REFUSED, is_first=True)), False),
        (build_key("/a.key", REFUSED), True),
        (build_key("/a.key", CURRENT, "certificate_signing"), True),
        (build_key("/a.key", CURRENT, messages=[Message("renewal-is-due", "it expires")]), True),
    ],
)
def test_a_touched_key_is_observed_again_if_it_is_a_ca_or_has_a_finding(key, is_needed):
    assert second_look.is_needed(build_state(key), keep_up(key.key)) is is_needed


def test_disks_and_named_keys_need_a_second_look_only_after_a_change():
    with_disk = build_state(NEW)
    with_disk.params["disks"] = [{"device": "/dev/vdb"}]
    with_named_key = build_state(NEW)
    with_named_key.criteria = replace(with_named_key.criteria, key_ids=frozenset({"0123abcd"}))

    for state in (with_disk, with_named_key):
        assert second_look.is_needed(state, keep_up(NEW.key))
        assert not second_look.is_needed(state, keep_up())
