# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The type of a task's vault is true, and code that needs a missing vault fails with a clear error."""

from __future__ import annotations

import importlib
import re
from pathlib import Path

import pytest
from plays import agent_steps

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import controller_task
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import EmptyVault

_ENTRY_FILES = sorted(Path(controller_task.__file__).parents[1].glob("_tasks/*.py"))


def test_the_required_vault_is_that_of_the_task():
    vault = EmptyVault()
    task = ControllerTask({}, vault, False, "web1", "ops", print)
    assert task.required_vault is vault
    assert task.describe_host().required_vault is vault


@pytest.mark.parametrize(
    "use",
    [
        lambda task: task.required_vault,
        lambda task: task.describe_host().required_vault,
        lambda task: task.log.write("export", "success"),
    ],
    ids=["task", "host", "log"],
)
def test_a_missing_vault_is_an_option_error(use):
    with pytest.raises(OptionError, match="vault: is required"):
        use(ControllerTask({}, None, False, "web1", "ops", print))


def test_an_entry_file_states_the_type_of_a_vault_that_its_action_does_not_require():
    """Without a second type, mypy takes it for granted that the task has a vault."""
    optional = []
    for path in _ENTRY_FILES:
        if path.stem in agent_steps.SPECS:  # it has no action, and its callers require a vault
            continue
        action = importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.action.{path.stem}")
        if "vault" in action.ActionModule.argument_spec and not action.ActionModule.vault_required:
            optional.append(path)
    stated = re.compile(r"ControllerTask\[[\w.]+, (Vault \| None|Server)\]")
    assert len(optional) > 10
    assert [path.name for path in optional if not stated.search(path.read_text())] == []
