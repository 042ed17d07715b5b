# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run one module: the collection's real action plugins and modules, and stand-ins for those of Ansible."""

from __future__ import annotations

import contextlib
import functools
import importlib
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from ansible.errors import AnsibleConnectionFailure
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.parsing.dataloader import DataLoader
from hsm import in_process
from hsm.tokens import SOFTHSM

from ansible_collections.keyops.lifecycle.plugins.module_utils import _module
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages, predictions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import ansible_internals
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.step_deadlines import ServiceOverdue
from simulation import services
from simulation.player.runs import Site
from simulation.player.templating import PLUGINS, Template, Variables

_LOADER = DataLoader()
#: In seconds, the deadline that a slow service misses. No time passes.
_STEP_TIMEOUT = 360
_CONNECTION = SimpleNamespace(become=None, has_pipelining=True, transport="local", _shell=SimpleNamespace(tmpdir=None))


@dataclass
class Call:
    """One task on one host, with its options evaluated.

    Attributes:
        play_variables: What the keyword ``hosts`` sees: the play's own variables and the extra ones.
        keywords: The task as it is written.
        directory: The directory of the task's file.
        configure: Gets the action before it runs, if another action has started it.
        nested: The actions that the task has started so far.
    """

    site: Site
    action: str
    options: dict
    variables: Variables
    play_variables: dict
    check_mode: bool
    delegate_to: str | None
    keywords: dict = field(default_factory=dict)
    directory: Path = Path("/")
    configure: Callable | None = None
    nested: list[str] = field(default_factory=list)

    @property
    def host(self) -> str:
        """The name of the host on which the task's module runs."""
        return self.delegate_to or self.variables["inventory_hostname"]

    def connect(self) -> None:
        """Raise AnsibleConnectionFailure if the task's host is unreachable."""
        if self.host in self.site.unreachable:
            raise AnsibleConnectionFailure("No route to host")
        self.site.before_call()


def run(call: Call) -> dict:
    """Run a task's module, and return its result."""
    try:
        if call.action.startswith("keyops.lifecycle."):
            return _run_action(call)
        return _BUILTIN[call.action.removeprefix("ansible.builtin.")](call)
    except AnsibleConnectionFailure as error:
        return {"unreachable": True, "msg": str(error)}


def load_action(name: str) -> type:
    """Return the class of one of the collection's action plugins."""
    return importlib.import_module(f"{PLUGINS}.action.{name}").ActionModule


def _run_action(call: Call) -> dict:
    """Run an action plugin of the collection, with the few members of Ansible's objects that it uses."""
    play = SimpleNamespace(vars=call.play_variables, strategy="linear", max_fail_percentage=None, _included_path=None)
    play._uuid = str(call.variables.unevaluated.get("ansible_play_name"))
    task = SimpleNamespace(
        action=call.action,
        args=_serialize(call.options),
        async_val=0,
        check_mode=call.check_mode,
        delegate_to=call.delegate_to,
        get_ds=lambda: call.keywords,
        get_path=lambda: f"{call.directory}/tasks.yml:1",
        get_play=lambda: play,
        get_variable_manager=lambda: SimpleNamespace(get_vars=lambda play: play.vars),
        loop=None,
        module_defaults=None,
        ignore_unreachable=False,
        ignore_errors=call.keywords.get("ignore_errors", False),
        failed_when=[call.keywords["failed_when"]] if "failed_when" in call.keywords else [],
        no_log=False,
        run_once=call.keywords.get("run_once", False),
        any_errors_fatal=call.keywords.get("any_errors_fatal", False),
        _parent=SimpleNamespace(get_path=lambda: "", _parent=None),
    )
    action = load_action(call.action.rpartition(".")[2])(task, _CONNECTION, None, _LOADER, _Templar(), None)
    displayed: list[str] = []
    action._display = SimpleNamespace(warning=displayed.append, display=displayed.append)
    action.run_module = functools.partial(_run_on_host, call, task)
    action.run_action = functools.partial(_run_nested, call, task, displayed)

    if call.configure:
        call.configure(action)
    with _own_process(), mock.patch.object(ansible_internals, "list_listeners", _list_listeners):
        result = action.run(task_vars=dict(call.variables.unevaluated))
    return _serialize({**result, "displayed": displayed})


def _list_listeners(_topic: str) -> list[str]:
    """Return none, because no simulated play has a handler of its own."""
    return []


def _run_nested(
    call: Call,
    task: SimpleNamespace,
    displayed: list[str],
    name: str,
    options: dict,
    _variables: dict,
    configure: Callable | None = None,
) -> dict:
    """Run an action that another one has started within its task."""
    call.nested.append(name)
    result = run(replace(call, action=name, options=options, check_mode=task.check_mode, configure=configure))
    if result.get("unreachable"):
        raise AnsibleConnectionFailure(result["msg"])
    displayed.extend(result.pop("displayed", ()))
    return result


@contextlib.contextmanager
def _own_process() -> Iterator[None]:
    """Give a task or a call on a host the global state of a new process."""
    with (
        mock.patch.object(messages, "_collectors", []),
        mock.patch.dict(predictions._state, is_check_mode=False),
    ):
        yield


class _Templar:
    """The part of Ansible's Templar that the collection uses."""

    def __init__(self, loader: DataLoader | None = None) -> None:
        """Ignore the loader, because no simulated lookup reads a file."""

    def copy_with_new_env(self, available_variables: dict) -> SimpleNamespace:
        template = Variables(available_variables).template
        return SimpleNamespace(template=template, is_template=lambda text: isinstance(text, Template))


def _run_on_host(call: Call, task: SimpleNamespace, name: str, options: dict, _variables: dict) -> dict:
    """Call a module's ``main`` as its own process on a host would."""
    if name == "ansible.builtin.stat":
        return _stat(replace(call, options=options))
    if name == "ansible.legacy.ping":
        return _connect(call)
    call.connect()
    module = importlib.import_module(f"{PLUGINS}.modules.{name.rpartition('.')[2]}")
    process = _ModuleProcess(_serialize(options), task.check_mode)
    with (
        mock.patch.object(_module, "_Module", process.start),
        _own_process(),
        _own_library(call),
        call.site.use_clock_of(call.host),
    ):
        module.main()
    return _serialize(process.result)


@contextlib.contextmanager
def _own_library(call: Call) -> Iterator[None]:
    """Give a call on a host with a token a PKCS#11 library that is not initialized yet, and sees only that token."""
    environment = call.site.token_environments.get(call.host)
    with contextlib.ExitStack() as libraries:
        for path in {SOFTHSM, *call.site.token_libraries} if environment else ():
            libraries.enter_context(in_process.fresh_library(path, environment))
        yield


class _ModuleProcess:
    """The part of AnsibleModule that the collection uses."""

    _diff = True

    def __init__(self, options: dict, check_mode: bool) -> None:
        self.params = options
        self.check_mode = check_mode
        self.result: dict = {}

    def start(self, argument_spec: dict, supports_check_mode: bool) -> _ModuleProcess:
        validated = ArgumentSpecValidator(argument_spec).validate(self.params)
        assert not validated.error_messages, validated.error_messages
        self.params = validated.validated_parameters
        return self

    def selinux_enabled(self) -> bool:
        return False

    def warn(self, warning: str) -> None:
        self.result.setdefault("warnings", []).append(warning)

    def exit_json(self, **result: object) -> None:
        self.result.update(result)

    def fail_json(self, **result: object) -> None:
        self.result.update(result, failed=True)


def _serialize(value: dict) -> dict:
    """Return a value as another process receives it. An undefined member is an error, as in Ansible."""
    return json.loads(json.dumps(value, default=_convert))


def _convert(value: object) -> object:
    return dict(value) if hasattr(value, "keys") else list(value)


def _assert(call: Call) -> dict:
    if call.variables.are_true(call.options["that"]):
        return {}
    return {"failed": True, "msg": call.options["fail_msg"]}


def _create_directory(call: Call) -> dict:
    call.connect()
    assert call.options["state"] == "directory"
    is_missing = not os.path.isdir(call.options["path"])
    if is_missing and not call.check_mode:
        try:
            os.makedirs(call.options["path"])
        except OSError as error:
            return {"failed": True, "msg": str(error)}
    return {"changed": is_missing}


def _write_file(call: Call) -> dict:
    call.connect()
    Path(call.options["dest"]).write_text(call.options["content"])
    return {"changed": True}


def _connect(call: Call) -> dict:
    call.connect()
    return {"rc": 0}


def _stat(call: Call) -> dict:
    call.connect()
    return {"stat": {"exists": os.path.exists(call.options["path"])}}


def _run_shell(call: Call) -> dict:
    """Run a script from a task file of the user."""
    call.connect()
    variables = call.variables.evaluate(call.keywords.get("environment", {}))
    environment = {**os.environ, **{name: str(value) for name, value in variables.items()}}
    command = ["/bin/sh", "-c", call.options["cmd"]]
    done = subprocess.run(
        command, cwd=call.options["chdir"], env=environment, capture_output=True, text=True, check=False
    )
    return {"changed": True, "failed": done.returncode != 0, "msg": done.stderr}


def _manage_service(call: Call) -> dict:
    call.connect()
    manager = services.Manager(call.variables["simulated_services"])
    result = manager.run_module(call.options["name"], call.options["state"], call.check_mode)
    if result.get("is_late"):
        raise ServiceOverdue(_STEP_TIMEOUT)
    return result


def _run_command(call: Call) -> dict:
    """Reset a unit's failed state. Any other command succeeds without an effect."""
    arguments = call.options.get("argv", [])
    if arguments[:2] == ["systemctl", "reset-failed"]:
        call.connect()
        services.Manager(call.variables["simulated_services"]).reset_failed(arguments[-1])
    return {"rc": 0}


def _gather_facts(call: Call) -> dict:
    call.connect()
    python = {"executable": sys.executable, "version": {"major": 3, "minor": 11}}
    return {"ansible_facts": {"ansible_facts": {"pkg_mgr": "apt", "python": python}}}


_BUILTIN: dict[str, Callable[[Call], dict]] = {
    "assert": _assert,
    "command": _run_command,
    "debug": lambda call: {"msg": call.options["msg"]},
    "fail": lambda call: {"failed": True, "msg": call.options["msg"]},
    "file": _create_directory,
    "raw": _connect,
    "service": _manage_service,
    "set_fact": lambda call: {"ansible_facts": _serialize(call.options)},
    "stat": _stat,
    # The task files of an issuer.
    "copy": _write_file,
    "shell": _run_shell,
    # The role prepare: the libraries are already installed.
    "setup": _gather_facts,
    "package": lambda _call: {},
}
