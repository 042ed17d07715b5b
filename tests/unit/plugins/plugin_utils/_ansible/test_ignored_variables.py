# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A user's task that changes a key warns if it ignores the policy or vault of its host."""

from __future__ import annotations

import importlib
from pathlib import Path
from types import SimpleNamespace

import pytest
from plays.local_play import CHECKOUT

HOST = {"keyops_policy": "default", "keyops_vault": {"path": "{{ undefined_secret }}"}, "keyops_strict": True}
ACTIONS = sorted(path.stem for path in (CHECKOUT / "plugins/action").glob("[!_]*.py"))


def list_ignored(
    module: str, options: dict, variables: dict, file: Path | str = "/srv/site.yml", is_called: bool = False
) -> list[str]:
    """Return the variables of which a task warns."""
    package = importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.action.{module}")
    action = object.__new__(package.ActionModule)
    action._task = SimpleNamespace(action=module, get_path=lambda: f"{file}:7" if file else "")
    action._user_options = options
    action._variables = variables
    action.is_called = is_called
    return [warning.split()[2].rstrip(",") for warning in action._warn_of_ignored_variables()]


@pytest.mark.parametrize(
    ("options", "variables", "ignored"),
    [
        ({}, HOST, ["keyops_policy", "keyops_vault"]),
        ({"vault": {"path": "/vault.db"}}, HOST, ["keyops_policy"]),
        ({"policy": "cnsa-2.0"}, HOST, ["keyops_vault"]),
        ({"policy": None, "vault": None}, HOST, []),
        ({}, {}, []),
        ({}, {"keyops_policy": "", "keyops_vault": None}, []),
    ],
)
def test_a_variable_is_ignored_only_without_its_option(options: dict, variables: dict, ignored: list[str]) -> None:
    assert list_ignored("private_key", options, variables) == ignored


def test_a_required_vault_is_left_to_its_error() -> None:
    assert list_ignored("key_archive", {}, HOST) == ["keyops_policy"]


@pytest.mark.system
def test_only_modules_that_change_keys_warn() -> None:
    assert [module for module in ACTIONS if list_ignored(module, {}, HOST)] == [
        *("csr", "disk_keys", "key_archive", "key_certificate", "key_export", "key_import", "key_recovery"),
        *("key_rotation", "private_key", "provisioned_keys", "rotated_keys", "signed_certificates"),
    ]


def test_no_task_of_the_roles_and_playbooks_warns() -> None:
    files = [*CHECKOUT.glob("roles/*/*/*.yml"), *CHECKOUT.glob("playbooks/**/*.yml")]
    assert files and not [file for file in files if list_ignored("private_key", {}, HOST, file)]


def test_a_module_that_a_routine_calls_does_not_warn() -> None:
    assert not list_ignored("private_key", {}, HOST, is_called=True)


@pytest.mark.parametrize("file", ["", "/srv/roles/provision/tasks/main.yml", CHECKOUT / "examples/team/site.yml"])
def test_any_other_task_warns(file: Path | str) -> None:
    assert list_ignored("private_key", {}, HOST, file)
