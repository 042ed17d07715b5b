# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Mistakes in the variables of hosts: which are found, and what is none."""

from __future__ import annotations

from typing import Any

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import InventoryMistake
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    misspelt_variables,
    run_problems,
    task_messages,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation import inventory_mistakes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.validation.inventory_mistakes import Host

KEY = {"key": "/etc/keyops/mail.key", "usage": "key_transport"}
ARCHIVE = {"keyops_vault": {"path": "/vault.db"}, "keyops_recovery_groups": [{"name": "office"}]}


def host(name: str = "mail1", **variables: Any) -> Host:
    return Host(name, variables, variables.get)


def check(*hosts: Host, strict: bool = False, only_if_strict: bool = False) -> dict:
    with messages.hold() as reported:
        result = inventory_mistakes.check(hosts, strict, only_if_strict)
    return task_messages.publish(result, reported, "")


def list_unarchived(*hosts: Host) -> list[str]:
    return [key for one in hosts for key in inventory_mistakes.find_unarchived(one)]


def test_a_mistyped_name_is_a_problem_of_each_host() -> None:
    result = check(*(host(name, keyops_key=[]) for name in ("a", "b", "c", "d", "e")))
    assert result["results"] == [
        {
            "problem": "unknown_variable",
            "name": "keyops_key",
            "nearest": "keyops_keys",
            "hosts": ["a", "b", "c", "d", "e"],
        }
    ]
    assert "warnings" not in result
    assert [problem.host for problem in run_problems.read()] == list("abcde")


@pytest.mark.parametrize(
    "variables",
    [
        {},
        {"keyops_vault": ARCHIVE["keyops_vault"]},
        {**ARCHIVE, "keyops_recovery_groups": []},
        {**ARCHIVE, "keyops_vault": None},
    ],
)
def test_an_encryption_key_without_vault_or_groups_is_archived_by_nobody(variables: dict) -> None:
    assert list_unarchived(host(keyops_keys=[KEY], **variables)) == [KEY["key"]]


@pytest.mark.parametrize(
    "changed",
    [
        {"archive": False},
        {"archive": "never"},
        {"state": "absent"},
        {"usage": "signature"},
        {"usage": "authentication"},
    ],
)
def test_a_key_that_needs_no_archive_is_no_mistake(changed: dict) -> None:
    assert list_unarchived(host(keyops_keys=[{**KEY, **changed}])) == []


def test_an_archived_key_is_no_mistake() -> None:
    assert list_unarchived(host(keyops_keys=[KEY], **ARCHIVE), host("web1")) == []


def test_an_owner_that_yaml_took_for_a_number_is_a_mistake() -> None:
    hosts = (host(keyops_key_owner=750), host("web1", keyops_key_owner="750"))
    check(*hosts)
    (problem,) = run_problems.read()
    assert "'750'" in problem.text and problem.host == "mail1"
    with pytest.raises(InventoryMistake, match="'750'"):
        check(*hosts, strict=True)


def test_the_first_check_of_a_role_leaves_warnings_to_the_last() -> None:
    assert check(host(keyops_mine=1), only_if_strict=True) == {"changed": False, "results": []}
    with pytest.raises(InventoryMistake, match="keyops_mine"):
        check(host(keyops_mine=1, keyops_strict=True), only_if_strict=True)


def test_strict_makes_errors_of_them() -> None:
    with pytest.raises(InventoryMistake):
        check(host(keyops_mine="secret"), strict=True)


@pytest.mark.parametrize("text", [True, "Yes", "true"])
def test_each_host_may_be_strict(text: object) -> None:
    check(host(keyops_mine=1, keyops_strict=text), host("web1", keyops_mine=1, keyops_strict="no"))

    with pytest.raises(InventoryMistake, match="keyops_mine"):
        misspelt_variables.require_no_refusal({"inventory_hostname": "mail1", "keyops_strict": text})
    misspelt_variables.require_no_refusal({"inventory_hostname": "web1", "keyops_strict": "no"})
    assert [problem.host for problem in run_problems.read()] == ["mail1", "web1"]


@pytest.mark.parametrize("registered", [{}, {"keyops_request": {}}])
def test_the_problem_of_a_cut_value_states_the_effect_of_repeating_a_request(registered: dict) -> None:
    check(host(_raw_params="failed", **registered))
    (problem,) = run_problems.read()
    assert ("creates a second request" in problem.text) == bool(registered)
