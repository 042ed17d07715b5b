# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which changes of a recovery group a policy refuses, and whose policy applies."""

from __future__ import annotations

import pytest
from agents import lost_quorum
from guarded.bench import Bench

_LARGER_GROUPS = {"usages": {"key_agreement": {"minimum_agents": 4, "minimum_threshold": 3}}}


@pytest.fixture(name="bench")
def _bench(tmp_path):
    bench = Bench(tmp_path)
    bench.firm.archive("mail1")
    return bench


def run_agents(bench, variables=None, **options):
    return bench.run("recovery_agents", {"recovery_groups": bench.firm.groups(), **options}, variables)


def list_steps(result):
    return {row["step"] for row in result["results"]}


def test_a_lost_agent_is_replaced_in_a_group_that_already_violates_the_policy(bench):
    bench.firm.lose(anna="dora")

    result = run_agents(bench, policy=_LARGER_GROUPS)

    assert list_steps(result) == {"repair"}
    assert not result["problems"]
    assert [".minimum_threshold" in warning for warning in result["warnings"]] == [True, False]


def test_a_group_may_grow_towards_the_policy(bench):
    bench.firm.members["office"].append("dora")

    result = run_agents(bench, policy=_LARGER_GROUPS)

    assert result["results"]
    assert not result["problems"]


def test_the_variable_of_the_key_s_host_applies_without_the_option(bench):
    bench.firm.members["office"].remove("carl")

    result = run_agents(bench, {"keyops_policy": _LARGER_GROUPS})

    assert not result["results"]
    assert not result["converged"]
    assert not any(line.startswith("Plan") for line in result["lines"])
    assert "usages.key_agreement.minimum_agents" in result["problems"][0]
    assert run_agents(bench, {"keyops_policy": _LARGER_GROUPS}, policy="default")["results"]


def test_a_handover_to_an_agent_without_the_required_key_is_not_completed(bench):
    firm = bench.firm
    firm.replace("office", "anna", "dora")
    firm.people["anna"].hand_over(firm.path, firm.people["dora"])
    firm.people["dora"].take_over(firm.path, firm.people["anna"])
    policy = {"all_usages": {"post_quantum_layer": "required"}}

    result = run_agents(bench, {"keyops_policy": policy})

    assert "The policy refuses the change" in result["problems"][0] and not result["converged"]
    assert len(firm.read_revisions()) == 1


@pytest.mark.parametrize(
    "policy", [_LARGER_GROUPS, {"usages": "none"}, "{{ '' }}"], ids=["refusal", "invalid", "empty"]
)
def test_no_policy_stops_the_letters_of_a_recovery(bench, policy):
    firm = bench.firm
    firm.scene.ask(firm.scene.machine("new"), [firm.key_ids["mail1"]], owner="owner")
    firm.members["office"].remove("carl")

    result = run_agents(bench, {"keyops_policy": policy})

    assert list_steps(result) == {"approve"}
    assert "policy" in lost_quorum.join_lines(result["problems"])
