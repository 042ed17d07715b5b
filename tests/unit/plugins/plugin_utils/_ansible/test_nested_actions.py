# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An action that runs within another one's task gets its options as a task would."""

from unittest import mock

from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar, trust_as_template

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.module_runner import ModuleRunner

OMIT = trust_as_template("{{ omit }}")


def test_omitted_members_of_module_defaults_are_left_out():
    runner = mock.MagicMock()
    runner._templar = Templar(DataLoader())
    defaults = {"policy": OMIT, "vault": {"path": "/vault.db", "log_signing_key": OMIT}}
    runner._task.module_defaults = [{"group/keyops.lifecycle.all": defaults}]

    ModuleRunner.run_action(runner, "keyops.lifecycle.csr", {"keys": [{"key": "/a"}]}, {})

    assert runner._task.copy().args == {"vault": {"path": "/vault.db"}, "keys": [{"key": "/a"}]}


def test_a_nested_module_gets_the_defaults_of_the_group_policy():
    runner = mock.MagicMock()
    runner._templar.template = lambda value: value
    runner._shared_loader_obj.action_loader.get().argument_spec = {"policy": {}}
    runner._task.module_defaults = [{"group/keyops.lifecycle.policy": {"policy": "default"}}]

    ModuleRunner.run_action(runner, "keyops.lifecycle.csr", {}, {})

    assert runner._task.copy().args == {"policy": "default"}
