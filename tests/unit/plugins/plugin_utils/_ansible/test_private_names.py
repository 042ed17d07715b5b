# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Without a private name of Ansible, a feature falls back or one task fails, as the table of those names states."""

import ast
import copy
import importlib
import json
import re
import secrets
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from ansible.errors import AnsibleConnectionFailure
from ansible.inventory.manager import InventoryManager
from ansible.module_utils import basic
from ansible.module_utils.secrets import mask_secrets
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.block import Block
from ansible.playbook.play import Play
from ansible.playbook.play_context import PlayContext
from ansible.playbook.task import Task
from ansible.plugins.action import ActionBase
from ansible.plugins.connection import ssh
from ansible.plugins.loader import connection_loader
from ansible.template import Templar
from ansible.utils.display import Display
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AnsibleNotKnown
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    ansible_internals,
    module_runner,
    private_names,
    rotation_listeners,
    step_deadlines,
    validation,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.private_names import NAMES, Effect

PLUGINS = Path(__file__).parents[5] / "plugins"
USERS = [
    PLUGINS / "plugin_utils/_ansible/ansible_internals.py",
    PLUGINS / "plugin_utils/_ansible/module_runner.py",
    PLUGINS / "module_utils/_module.py",
]


class Without:
    """An object of Ansible after a member was renamed: Ansible's own code works, but the old name is gone."""

    def __init__(self, original, name):
        vars(self).update(original=original, hidden=name)

    def __getattr__(self, name):
        if name == self.hidden:
            raise AttributeError(name)
        return getattr(self.original, name)

    def __setattr__(self, name, value):
        setattr(self.original, name, value)

    def __copy__(self):
        return Without(copy.copy(self.original), self.hidden)


class ControllerAction(LifecycleAction):
    _requires_connection = False

    @staticmethod
    def process(_task):
        return {"changed": False}


class Release:
    """The objects of a run with the installed ansible-core, from which ``remove`` takes one name.

    Attributes:
        sent: The names of the modules that were sent to the host.
    """

    def __init__(self, monkeypatch, directory):
        self.monkeypatch = monkeypatch
        self.directory = directory
        self.sent = []
        self.warnings = set()
        monkeypatch.setattr(Display(), "warning", self.warnings.add)
        monkeypatch.setattr(ActionBase, "_execute_module", self._answer)
        monkeypatch.setattr(ActionBase, "_parse_returned_data", lambda _action, output: json.loads(output["stdout"]))

        self.loader = DataLoader()
        inventory = InventoryManager(self.loader, ["web1,"])
        manager = VariableManager(self.loader, inventory)
        self.variables = {"inventory_hostname": "web1", "hostvars": HostVars(inventory, manager, self.loader)}
        self.play = Play.load({"hosts": "web1"}, manager, self.loader)
        task = Task(block=Block(play=self.play))
        task.action, task.args, task._variable_manager = "keyops.lifecycle.csr", {}, manager
        self.connection = connection_loader.get("ssh", PlayContext())  # it never connects
        self.templar = Templar(self.loader)
        self.action = ControllerAction(task, self.connection, PlayContext(), self.loader, self.templar, None)
        self.action._variables = self.variables
        self.nested = SimpleNamespace(
            run=lambda task_vars: {"changed": False}, _discovered_interpreter_key=None, _discovered_interpreter=False
        )
        self.action._shared_loader_obj = SimpleNamespace(action_loader=SimpleNamespace(get=self._load_nested))
        listener = SimpleNamespace(name="Reload", listen=[rotation_listeners.TOPIC], get_path=lambda: "site.yml:9")
        self.iterator = SimpleNamespace(_play=SimpleNamespace(handlers=[SimpleNamespace(block=[listener])]))

    def _answer(self, module_name, **_call):
        self.sent.append(module_name)
        return self.action._parse_returned_data({"rc": 0, "stdout": '{"changed": false}', "stderr": ""})

    def _load_nested(self, _name, **_arguments):
        return self.nested

    def remove(self, name):
        owners = [ActionBase, ssh.Connection]
        if NAMES[name].module:
            owners.append(importlib.import_module(NAMES[name].module))
        for owner in owners:
            if name in vars(owner):
                self.monkeypatch.delattr(owner, name)

        hostvars = self.variables["hostvars"]
        hostvars._variable_manager = Without(hostvars._variable_manager, name)
        hostvars._inventory = Without(hostvars._inventory, name)
        self.variables["hostvars"] = Without(hostvars, name)
        self.action._task.get_play = lambda: Without(self.play, name)
        self.action._task = Without(self.action._task, name)
        self.loader = Without(self.loader, name)
        self.iterator = Without(self.iterator, name)
        for instance in (self.action, self.connection, self.nested):
            vars(instance).pop(name, None)

    def run_task(self):
        result = self.action.run(task_vars=self.variables)
        if result.get("error_class") == "AnsibleNotKnown":
            assert result["failed"]
            raise AnsibleNotKnown(result["msg"])
        assert not result.get("failed"), result
        return result["changed"]

    def run_module(self):
        with self.action._share_host_process():
            return self.action.run_module("keyops.lifecycle.csr", {}, self.variables)

    def run_nested_action(self):
        return self.action.run_action("ansible.builtin.service", {}, self.variables)

    def pack_module(self):
        with module_runner._supply_import_lists():
            return "packed"

    def evaluate_lazily(self):
        templar = SimpleNamespace(copy_with_new_env=lambda **_: Without(self.templar, "_engine"))
        return ansible_internals.evaluate_lazily(templar, {}, ["a key"])

    def read_inventory_variables(self):
        return ansible_internals.read_inventory_variables(self.variables)["inventory_hostname"]

    def has_listener(self):
        def run(iterator, play_context):
            return rotation_listeners.has_any()

        return run(self.iterator, None)

    def read_group(self):
        return ansible_internals.read_group("all", "keyops_keys", self.variables)


#: What needs each name on the controller.
USES = {
    **dict.fromkeys(("_task", "_connection", "_templar", "_loader", "_display"), Release.run_task),
    **dict.fromkeys(("_requires_connection", "_supports_check_mode", "_supports_async"), Release.run_task),
    **dict.fromkeys(("BYPASS_HOST_LOOP", "finalize_task_arg"), Release.run_task),
    **dict.fromkeys(("get_play", "get_path", "_included_path"), Release.run_task),
    **dict.fromkeys(("_play_context", "_shared_loader_obj"), Release.run_nested_action),
    **dict.fromkeys(("_discovered_interpreter", "_discovered_interpreter_key"), Release.run_nested_action),
    **dict.fromkeys(("_execute_module", "_configure_module", "_parse_returned_data"), Release.run_module),
    **dict.fromkeys(("_is_pipelining_enabled", "_transfer_data"), Release.run_module),
    **dict.fromkeys(("_low_level_execute_command", "_send_initial_data", "_shell"), Release.run_module),
    **dict.fromkeys(("_parent", "_uuid"), lambda release: release.action._identify_call_site()),
    **dict.fromkeys(("HostVars", "_variable_manager"), Release.read_inventory_variables),
    **dict.fromkeys(("_nonpersistent_fact_cache", "_vars_cache", "safe_basedir"), Release.read_inventory_variables),
    **dict.fromkeys(("_inventory", "_sources", "get_vars_from_inventory_sources"), Release.read_group),
    "_compile_module_ast": Release.pack_module,
    "_play": Release.has_listener,
    "_engine": Release.evaluate_lazily,
    "raw_get": lambda release: ansible_internals.read_host_variables("web1", release.variables),
    "get_ds": lambda release: release.action._uses_from_yaml("policy", {}),
    "get_variable_manager": lambda release: release.action._read_play_variables(),
    "find_vars_files": lambda release: ansible_internals.list_vars_files(release.directory, "all", release.loader),
    "Origin": lambda _: ansible_internals.find_source_file([]),
    "split_host_pattern": lambda _: ansible_internals.split_pattern("web:!db"),
    "LookupModule": lambda release: ansible_internals.list_matches("all", {"all": ["web1"]}, release.loader),
}
ON_HOSTS = ("_log_invocation", "_diff")


@pytest.fixture
def release(monkeypatch, tmp_path):
    return Release(monkeypatch, tmp_path)


def assert_explains(message, name):
    assert f"lacks {name}, which keyops.lifecycle uses to {NAMES[name].purpose}" in message
    assert "install a supported release" in message


@pytest.mark.parametrize("name", [name for name in NAMES if name not in ON_HOSTS])
def test_a_missing_name_has_the_effect_in_the_table(release, name):
    usual_result = USES[name](release)
    assert not release.warnings
    release.sent.clear()

    release.remove(name)

    if NAMES[name].effect is Effect.FAILS:
        with pytest.raises(AnsibleNotKnown) as failure:
            USES[name](release)
        assert_explains(str(failure.value), name)
        assert not release.sent
        return
    assert USES[name](release) == usual_result
    if NAMES[name].effect is Effect.WARNS:
        [warning] = release.warnings
        assert_explains(warning, name)
    else:
        assert not release.warnings


@pytest.mark.parametrize("name", ["_parent", "_uuid", "_execute_module", "raw_get", "split_host_pattern"])
def test_a_task_that_can_do_without_a_name_succeeds(release, name):
    release.remove(name)
    assert release.run_task() is False


def test_a_deadline_applies_without_the_method_that_usually_sets_it(release, monkeypatch):
    release.remove("_low_level_execute_command")
    release.variables["keyops_step_timeout"] = 1
    monkeypatch.setattr(ActionBase, "_execute_module", lambda _action, **_call: time.sleep(60))
    monkeypatch.setattr(step_deadlines, "note_silent", lambda _host, _variables: None)

    with pytest.raises(AnsibleConnectionFailure, match=step_deadlines.SILENCE):
        release.run_module()


def test_a_missing_python_module_counts_as_a_missing_name(monkeypatch):
    monkeypatch.setitem(sys.modules, NAMES["HostVars"].module, None)
    with pytest.raises(AnsibleNotKnown):
        private_names.load("HostVars")


def test_the_failure_of_a_lookup_keeps_its_class():
    with pytest.raises(AnsibleNotKnown) as failure:
        ansible_internals.get_templar(object())
    with pytest.raises(AnsibleNotKnown):
        module_runner.require_evaluated({"keys": {module_runner._UNEVALUATED: str(failure.value)}})


#: Runs a module after renaming a name in the source of AnsibleModule. The entries for the system log go to stderr.
RENAMING_MODULE = """
import importlib.util, re, sys
name, sys.argv[1:] = sys.argv[1], []
spec = importlib.util.find_spec("ansible.module_utils.basic")
basic = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
source = re.sub(rf"(self\\.|def |'){name}\\b", rf"\\1{name}_renamed", spec.loader.get_source(spec.name))
exec(compile(source, spec.origin, "exec"), vars(basic))
if name == "_diff":  # Ansible sets it by a table
    basic.PASS_VARS["diff"] = ("_diff_renamed", False)
basic.AnsibleModule.log = lambda self, msg, log_args=None: print(msg, file=sys.stderr)

from ansible_collections.keyops.lifecycle.plugins.module_utils import _module
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult
options = {"pin": {"type": "str", "no_log": True}}
_module.run_module(options, lambda task: FlowResult(changed=True, results=[], diff=[{"before": "", "after": "new"}]))
"""


def run_on_host_without(name):
    """Return a module's result and its entries in the system log. Neither may contain its secret."""
    pin = secrets.token_hex(8)
    arguments = json.dumps({"ANSIBLE_MODULE_ARGS": {"pin": pin}})
    program = f"import sys; sys.path[:] = {sys.path!r}\n{RENAMING_MODULE}"
    done = subprocess.run(
        [sys.executable, "-c", program, name], input=arguments, capture_output=True, text=True, check=False
    )
    assert done.stdout, done.stderr
    result = json.loads(done.stdout)
    result.pop("_ansible_new_secrets", None)  # with it, Ansible tells the controller what to mask
    assert pin not in json.dumps(result) + done.stderr
    return result, done.stderr


def test_a_module_logs_its_masked_options():
    result, log = run_on_host_without("an_unused_name")
    assert result["changed"]
    assert "Invoked with pin=" in log


def test_a_module_logs_nothing_that_it_cannot_mask():
    result, log = run_on_host_without("_log_invocation")
    assert (result["changed"], log) == (True, "")
    assert_explains(json.dumps(result["messages"]), "_log_invocation")


def test_a_module_returns_its_diff_if_it_cannot_see_whether_that_is_wanted():
    result, _log = run_on_host_without("_diff")
    assert result["diff"] == [{"before": "", "after": "new"}]


def test_validation_registers_secrets():
    pin = secrets.token_hex(8)
    validation.read({"pin": {"type": "str", "no_log": True}}, {"pin": pin})
    assert pin not in mask_secrets(f"the PIN is {pin}")


def list_private_names(path):
    """Return the private names in a file that it does not define, or that Ansible's base classes also have."""
    own, used = set(option_specs.STEP), set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.FunctionDef):
            own.add(node.name)
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            own.add(node.id)
        elif isinstance(node, ast.Attribute):
            used.add(node.attr)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            used.add(node.value)
    inherited = own & {*dir(ActionBase), *dir(basic.AnsibleModule)}
    return {name for name in (used - own) | inherited if re.fullmatch(r"_(?!keyops_)[a-z]\w*", name)}


def test_the_table_has_exactly_the_names_in_use():
    for path in USERS:
        assert list_private_names(path) <= NAMES.keys(), path
    source = "".join(path.read_text() for path in USERS)
    for call in re.findall(r"private_names\.\w+\(.*", source):
        assert set(re.findall(r'[(,] ?"(\w+)"', call)[:1]) <= NAMES.keys(), call

    source += (PLUGINS / "plugin_utils/_ansible/lifecycle_action.py").read_text()  # it sets the class attributes
    assert [name for name in NAMES if not re.search(rf"\b{name}\b", source)] == []
    assert {*USES, *ON_HOSTS} == NAMES.keys()


def test_no_other_file_reads_a_private_name_from_an_object():
    names = "|".join(name for name in NAMES if name.startswith("_"))
    access = re.compile(rf'(?<!self)(?<!\.)(?<! )\.({names})\b(?!\.py| import)|(attr\(.*, |\.get\()"({names})"')
    found = [path.name for path in PLUGINS.rglob("*.py") if path not in USERS and access.search(path.read_text())]
    assert found == []
