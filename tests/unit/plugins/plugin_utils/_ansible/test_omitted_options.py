# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A user's task without the option vault or policy uses the variable of its host."""

from __future__ import annotations

import importlib
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template
from plays.local_play import CHECKOUT

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import omitted_options

UNDEFINED = trust_as_template("{{ undefined_secret }}")
VAULT = {"path": "/vault.db"}
HOST = {"keyops_policy": "default", "keyops_vault": VAULT}


def inherit(
    module: str, options: dict, variables: dict, file: Path | str = "/srv/site.yml", is_called: bool = False
) -> dict:
    """Return the options with which a task runs."""
    package = importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.action.{module}")
    action = object.__new__(package.ActionModule)
    action._task = SimpleNamespace(action=f"keyops.lifecycle.{module}", get_path=lambda: f"{file}:7" if file else "")
    action._templar = Templar(DataLoader())
    action._user_options = options
    action._variables = variables
    action.is_called = is_called
    action._inherit_options()
    return action._user_options


@pytest.mark.parametrize(
    ("options", "variables", "inherited"),
    [
        ({}, HOST, {"policy": "default", "vault": VAULT}),
        ({"vault": {"path": "/other.db"}}, HOST, {"policy": "default"}),
        ({"policy": "cnsa-2.0"}, HOST, {"vault": VAULT}),
        ({"policy": None, "vault": None}, {"keyops_policy": UNDEFINED, "keyops_vault": UNDEFINED}, {}),
        ({}, {}, {}),
        ({}, {"keyops_policy": "", "keyops_vault": None}, {}),
    ],
)
def test_a_variable_is_used_only_without_its_option(options: dict, variables: dict, inherited: dict) -> None:
    assert inherit("private_key", options, variables) == options | inherited


@pytest.mark.parametrize(
    ("module", "duty"), [("csr", "archiver"), ("key_recovery", "restorer"), ("lifecycle_log_info", "auditor")]
)
def test_only_the_login_of_the_duty_is_evaluated(module: str, duty: str) -> None:
    logins = {other: {"token": UNDEFINED} for other in ("archiver", "restorer", "auditor")} | {duty: {"token": "own"}}
    variables = {"keyops_vault": {"url": "https://vault.example.com", "logins": logins}}
    assert inherit(module, {}, variables) == {"vault": {"url": "https://vault.example.com", "token": "own"}}


def test_an_officers_module_prefers_the_officers_vault() -> None:
    officers = {"path": "/officer.db"}
    assert inherit("recovery_agents", {}, {**HOST, "keyops_officer_vault": officers}) == {"vault": officers}


def test_each_module_that_takes_a_hosts_vault_has_a_duty() -> None:
    group = yaml.safe_load((CHECKOUT / "meta/runtime.yml").read_text())["action_groups"]["vault"]
    public = {module for module in group if not module.startswith("_")}
    others = {"deposit_receipt", "deposit_verification", "recovery_approval", "vault_settings"}
    assert set(omitted_options.DUTIES) == public - others


def test_an_empty_policy_file_stops_all_but_a_recovery() -> None:
    variables = {"keyops_policy": trust_as_template("{{ rules }}"), "rules": trust_as_template("{{ '' | from_yaml }}")}
    with pytest.raises(errors.PolicyError, match="the policy file is empty"):
        inherit("private_key", {}, variables)
    assert inherit("key_recovery", {}, variables) == {}


def test_a_hosts_facts_choose_no_vault() -> None:
    with pytest.raises(errors.OptionError, match="keyops_vault: it comes from the host's facts"):
        inherit("csr", {}, {**HOST, "ansible_facts": {"keyops_vault": VAULT}})


def test_no_task_of_the_roles_and_playbooks_inherits() -> None:
    files = [*CHECKOUT.glob("roles/*/*/*.yml"), *CHECKOUT.glob("playbooks/**/*.yml")]
    assert files and not [file for file in files if inherit("private_key", {}, HOST, file)]


def test_a_module_that_a_routine_calls_inherits_nothing() -> None:
    assert not inherit("private_key", {}, HOST, is_called=True)


@pytest.mark.parametrize("file", ["", "/srv/roles/provision/tasks/main.yml", CHECKOUT / "examples/team/site.yml"])
def test_any_other_task_inherits(file: Path | str) -> None:
    assert inherit("private_key", {}, HOST, file)
