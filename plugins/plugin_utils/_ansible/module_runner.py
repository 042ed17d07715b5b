# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The use of Ansible's private API by actions: their task, their connection, and the way of a module to its host.

private_names.py lists each private name, and what happens if a release of ansible-core lacks it. A release may also
change a signature, so the overrides pass on the arguments that they do not need.
"""

from __future__ import annotations

import ast
import atexit
import contextlib
import dataclasses
import functools
import gc
import os
import re
import shlex
import subprocess
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO, Any, NoReturn

from ansible import constants as C
from ansible import context, release
from ansible.errors import AnsibleConnectionFailure, AnsibleError
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase
from ansible.plugins.loader import action_loader, filter_loader, lookup_loader, test_loader

from ...module_utils._base import messages, sync_points
from ...module_utils._base.errors import AnsibleNotKnown, HostError, OptionError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol.common import TaskResult
from . import (
    batch_sizes,
    host_bytecode,
    host_output,
    host_process,
    import_lists,
    missing_results,
    private_names,
    scheduled_run,
    step_deadlines,
    sudo_settings,
    task_messages,
)
from .ansible_internals import evaluate
from .variable_names import REUSE_PROCESS, STEP_TIMEOUT
from .vault_waits import TaskOrigin

OWN_PLUGIN_FAILED = re.compile(r"The (?:filter|lookup) plugin 'keyops\.lifecycle\.\w+' failed: (.+)", re.DOTALL)
#: The only member of an option that could not be evaluated.
_UNEVALUATED = "__keyops_unevaluated"
#: Where Ansible's script for a host ends its definitions, and starts to unpack and run the module.
_START_OF_MAIN = b"\nif __name__ == "
#: The releases of ansible-core that are known to work with a ``HostProcess``, and to pack the same files when they are
#: given the lists of imports. Any other release runs without these two optimisations.
_KNOWN_RELEASES = ("2.22.",)
#: The plugins with which a ``HostProcess`` is known to work.
_PLUGINS_WITH_PROCESS = re.compile(r"ansible(_collections\.ansible\.builtin)?\.plugins\.(connection\.ssh|become\.sudo)")
#: Without any of these, a module is not sent: its secrets or its output would have less protection.
_MODULE_METHODS = (
    "_execute_module",
    "_configure_module",
    "_is_pipelining_enabled",
    "_transfer_data",
    "_parse_returned_data",
)
#: The exit status of an SSH client whose connection has failed.
_SSH_FAILED = 255
_LARGE_BLOCK_BYTES = 16 << 20
#: The lookups that the roles use for each host.
_LOOKUPS = (
    "ansible.builtin.varnames",
    "ansible.builtin.vars",
    "keyops.lifecycle._can_check_host",
    "keyops.lifecycle._can_run_once",
    "keyops.lifecycle._errands",
    "keyops.lifecycle._unreadable_lists",
    "keyops.lifecycle.declared_keys",
    "keyops.lifecycle.vault",
)
#: What Ansible imports in each worker that uses a filter or runs a module. A name that a release lacks has no effect.
LATE_IMPORTS = (
    "ansible.module_utils._internal._json._profiles._module_legacy_c2m",
    "ansible.module_utils._internal._json._profiles._module_legacy_m2c",
    "ansible_collections.ansible.builtin.plugins.filter",
    "ansible_collections.ansible.builtin.plugins.test",
)

atexit.register(gc.freeze)  # skip garbage collection at exit; module_utils/_importing.py has the measurement
# A full collection in a worker would visit, and thereby copy, all that it has inherited: 0.1 s for each task and host.
os.register_at_fork(after_in_child=gc.freeze)
# Ansible copies each step's script of 1 MB many times. glibc would request new pages for most copies, which doubles
# their time. Once it has freed a larger block, it reuses its pages instead (mallopt(3), M_MMAP_THRESHOLD).
os.register_at_fork(after_in_child=lambda: bytes(_LARGE_BLOCK_BYTES))


class _BeforeWorker:
    """A class attribute that is False, and calls the action's ``prepare_worker`` whenever it is read.

    ``os.register_at_fork`` does not suit imports: Ansible holds a lock there, and a library that registers handlers
    of its own would get only the call after the fork.
    """

    def __get__(self, _instance: object, action: type[ModuleRunner]) -> bool:
        action.prepare_worker()
        return False


class ModuleRunner(ActionBase):
    """An action that pipes modules to hosts, and does not let a host's output affect the play."""

    BYPASS_HOST_LOOP = _BeforeWorker()

    #: The warnings of each module output that was sanitized.
    _filtered: list[list[str]]
    #: The last module output as the host has sent it.
    _raw_output: Mapping[str, Any]
    #: The fact with the host's Python, if Ansible had to discover that for ``run_action``.
    _interpreter_facts: Mapping[str, str] | None = None
    #: Shared by all actions that run within one task.
    _host_process: host_process.HostProcess | None = None
    #: The module that ``run_module`` is running, if that process may run it.
    _module_for_process: str | None = None
    #: The play's variables.
    _variables: dict[str, Any]
    #: The seconds that the options of the running step let it wait or search on its host.
    _configured_wait = 0
    #: Whether the running call is within ``_wait_for_service``, or is the trivial one that may follow it.
    _awaits_service = False
    _is_probing = False

    @classmethod
    def prepare_worker(cls) -> None:
        """In Ansible's main process, load what the next worker should inherit."""

    @classmethod
    def finalize_task_arg(cls, *args: Any, **kwargs: Any) -> Any:
        """Evaluate the templates in a task option, as Ansible does.

        If a filter or lookup of this collection fails, return a placeholder with its message instead of raising.
        ``require_evaluated`` later reports it as an ordinary task failure.
        """
        try:
            return super().finalize_task_arg(*args, **kwargs)
        except AnsibleError as error:
            failure = OWN_PLUGIN_FAILED.search(str(error))
            if failure:
                return {_UNEVALUATED: failure[1]}
            raise

    @sync_points.afterwards()
    def run_module(self, name: str, options: dict[str, Any], task_vars: dict[str, Any]) -> TaskResult:
        """Run a module on the task's host, and return its result without members that set facts or add hosts."""
        private_names.require(ActionBase, *_MODULE_METHODS)
        filtered: list[list[str]] = []
        self._filtered = filtered
        self._module_for_process = name.rpartition(".")[2] if self._may_use_process(name, task_vars) else None
        self._configured_wait = self._sum_configured_waits(options)
        # The override of that method sets the deadline. If Ansible lacks it, the deadline covers the whole call.
        has_command_deadline = private_names.has(ActionBase, "_low_level_execute_command")
        deadline = contextlib.nullcontext() if has_command_deadline else self._limit_silence(self._configured_wait)
        with buffered_python(), deadline:
            result = self._execute_module(module_name=name, module_args=options, task_vars=task_vars)
        if not filtered:
            raise AnsibleNotKnown(
                "this ansible-core release is unsupported by keyops.lifecycle, so the host's reply was discarded; "
                "install a supported release (docs/reference/supported.md)"
            )
        refusal = sudo_settings.explain_failure(result) if result.get("failed") else None
        if refusal:
            return {"failed": True, "msg": refusal}
        explanation = missing_results.explain(result) if result.get("failed") else None
        if explanation:
            result["msg"] = explanation
            result.pop("exception", None)  # Ansible would display its message instead
        ansible_warnings = result.pop("warnings", None) or []
        warnings = [_get_warning_text(warning) for warning in ansible_warnings] + filtered[-1]
        if warnings:
            return {**result, "warnings": warnings}
        return dict(result)

    def gather_facts(self, subsets: Sequence[str], task_vars: dict[str, Any]) -> dict[str, object]:
        """Return some facts of the task's host without making them variables, or raise HostError."""
        self._require_pipelining()
        result = self.run_module("ansible.legacy.setup", {"gather_subset": list(subsets)}, task_vars)
        if result.get("failed"):
            raise HostError(f"the facts for the names in keyops_keys were not gathered: {result.get('msg')}")
        return host_output.read_facts(self._raw_output)

    @sync_points.afterwards()
    def run_action(
        self,
        name: str,
        options: dict[str, Any],
        task_vars: dict[str, Any],
        configure: Callable[[Any], None] | None = None,
    ) -> TaskResult:
        """Run another action within this task, with the play's ``module_defaults`` for it, and return its result.

        Only an unreachable host raises an exception. Neither Ansible nor a callback sees the options or the result.
        ``configure`` gets the action before it runs.
        """
        private_names.require(ActionBase, "_is_pipelining_enabled")
        loaders = private_names.read(self, "_shared_loader_obj")
        task = self._task.copy()
        task.action = name
        action = loaders.action_loader.get(
            name,
            task=task,
            connection=self._connection,
            play_context=private_names.read(self, "_play_context"),
            loader=self._loader,
            templar=self._templar,
            shared_loader_obj=loaders,
        )
        task.args = {}
        for entry in (*_list_action_groups(name, action), name):
            for defaults in self._task.module_defaults or ():
                task.args.update(self._templar.template(defaults.get(entry, {})))
        task.args.update(options)
        action._host_process = self._host_process
        # Without pipelining, SSH gives a module a terminal. Its hangup would end an abandoned restart after the stop.
        action._is_pipelining_enabled = self._is_pipelining_enabled
        if configure:
            configure(action)
        is_own = isinstance(action, ModuleRunner)  # those do the following for each of their steps
        deadline = contextlib.nullcontext() if is_own else self._limit_silence()
        packing = contextlib.nullcontext() if is_own else _supply_import_lists()
        try:
            with deadline, packing:
                result = dict(action.run(task_vars=task_vars))
        except AnsibleConnectionFailure:
            raise
        except AnsibleError as error:
            return {"failed": True, "msg": str(error)}
        fact_name = private_names.find(action, "_discovered_interpreter_key")
        interpreter = private_names.find(action, "_discovered_interpreter")
        if fact_name and interpreter:
            self._interpreter_facts = {fact_name: interpreter}
        result["warnings"] = [_get_warning_text(warning) for warning in result.get("warnings") or ()]
        return result

    def _run_service_module(self, name: str, state: str, is_query: bool) -> TaskResult:
        """Run ``ansible.builtin.service``, in check mode for a query. Raise ServiceOverdue at its deadline."""
        with self._check_mode(is_query), self._wait_for_service(f"the service {name}"):
            options = {"name": name, "state": state}
            # Without the fact service_mgr, Ansible would detect the service manager anew for each call.
            return self.run_action("ansible.builtin.service", options, self._variables, self._share_facts)

    def _share_facts(self, action: Any) -> None:
        """Let one of Ansible's actions reuse the facts that an earlier one has gathered for this action."""
        execute = private_names.read(action, "_execute_module")

        def execute_or_recall(*args: Any, **kwargs: Any) -> Any:
            if kwargs.get("module_name") != "ansible.legacy.setup":
                return execute(*args, **kwargs)
            request = repr(kwargs.get("module_args"))
            result = self._gathered.get(request) or execute(*args, **kwargs)
            if not result.get("failed"):
                self._gathered[request] = result
            return result

        action._execute_module = execute_or_recall

    @functools.cached_property
    def _gathered(self) -> dict[str, TaskResult]:
        """By their options, the results of the module ``setup`` that ``_share_facts`` has seen."""
        return {}

    def mask_module_options(self, options: dict[str, Any]) -> None:
        """Mask the secrets in a module's options in place, once Ansible has built the payload for the host."""
        raise NotImplementedError

    def _sum_configured_waits(self, options: Mapping[str, Any]) -> int:
        """Return the seconds that a step with these options may take on top of its deadline."""
        return 0

    def _require_plugin_members(self) -> None:
        """Raise AnsibleNotKnown unless Ansible has given the action the objects that all tasks use."""
        private_names.require(self, "_connection", "_templar", "_loader", "_display")

    def _get_play(self) -> Any:
        return private_names.read(self._task, "get_play")()

    def _get_target_host(self) -> str:
        """Return the name of the host on which the task's module runs."""
        return str(self._delegated_host or self._variables.get("inventory_hostname", "localhost"))

    def _get_target_variables(self, task_vars: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return the unevaluated variables of that host."""
        variables: Mapping[str, Any] = task_vars.get("ansible_delegated_vars", {}).get(self._delegated_host, task_vars)
        return variables

    @property
    def _action_name(self) -> str:
        """The name of the task's module, as it was written."""
        return str(self._task.action)

    @property
    def _task_file(self) -> str:
        """The path of the file that has the task, or "" for an ad hoc command."""
        return _get_position(self._task).rpartition(":")[0]

    @property
    def _is_check_mode(self) -> bool:
        return bool(self._task.check_mode)

    @property
    def _delegated_host(self) -> str | None:
        return self._task.delegate_to or None

    @property
    def _ignores_unreachable(self) -> bool:
        return bool(self._task.ignore_unreachable)

    @property
    def _ignores_failure(self) -> bool:
        """Whether the host continues after any failed result."""
        return bool(self._task.ignore_errors) or self._task.failed_when == [False]

    @property
    def _are_errors_fatal(self) -> bool:
        """Whether the play ends for all hosts if this task fails or its host is unreachable."""
        return bool(self._task.any_errors_fatal) and not self._task.ignore_errors

    @property
    def _has_failure_limit(self) -> bool:
        return self._get_play().max_fail_percentage is not None

    @property
    def _hides_result(self) -> bool:
        return bool(self._task.no_log or C.DEFAULT_NO_LOG)

    @property
    def _uses_sudo(self) -> bool:
        become = getattr(self._connection, "become", None)
        return become is not None and become.name == "sudo"

    @property
    def _runs_once(self) -> bool:
        return bool(self._task.run_once)

    @property
    def _transport(self) -> str:
        """The name of the task's connection plugin, or "" if there is none."""
        return getattr(self._connection, "transport", "")

    def _take_and_mask_options(self, mask: Callable[[dict[str, Any]], dict[str, Any]]) -> dict[str, Any]:
        """Return the task's options, and replace the task's own copy with a masked one."""
        private_names.require(self, "_task")
        # A retried task (``until``) gets a new action each time, so the options are kept on the task object. That is
        # safe because only the task's declared fields leave this process.
        masked, options = getattr(self._task, "_keyops_options", (None, {}))
        if masked is None or masked != self._task.args:
            options = dict(self._task.args)
            masked = mask(options)
            self._task.args = masked
            self._task._keyops_options = (masked, options)
        return options

    def _warn(self, text: str) -> None:
        """Display an Ansible warning immediately, while the task continues."""
        task_messages.warn_at_once(self._display, text)

    def _show(self, line: str) -> None:
        """Display a line to the user immediately, while the task continues. It never becomes part of JSON output."""
        if _is_output_json():
            self._display.display(line, stderr=True)
        else:
            self._display.display(line)

    def _show_report(self, lines: Sequence[str]) -> None:
        """Display lines that the result also has, without the quotes and escapes that would spoil a command.

        Output that programs read as JSON gets only the result.
        """
        if not self._hides_result and not _is_output_json():
            self._show("\n".join(lines))

    @contextlib.contextmanager
    def _check_mode(self, predicting: bool) -> Iterator[None]:
        """Force the task into check mode for the duration of the block, if ``predicting`` is true."""
        before = self._task.check_mode
        self._task.check_mode = before or predicting
        try:
            yield
        finally:
            self._task.check_mode = before

    def _require_pipelining(self) -> None:
        """Raise OptionError unless Ansible can pipeline the module, which keeps passphrases off the host's disk."""
        become = self._connection.become
        if any(kind.__module__.startswith("ansible_mitogen.") for kind in type(self._connection).__mro__):
            raise OptionError(
                "Mitogen is unsupported, because its debug log contains module arguments, including passphrases; run "
                "this play with strategy: linear, or set ANSIBLE_STRATEGY=linear"
            )
        if self._task.async_val or C.DEFAULT_KEEP_REMOTE_FILES:
            raise OptionError(
                "async and ANSIBLE_KEEP_REMOTE_FILES would leave passphrases in files on the host: remove them"
            )
        if not self._connection.has_pipelining or (become and not become.pipelining):
            raise OptionError(
                f"the connection {self._connection.transport!r} with this become method cannot pipeline modules, so "
                "passphrases would be written to files on the host; use a connection that can (such as ssh, local, "
                "docker or podman), with sudo or doas"
            )

    def _uses_from_yaml(self, option: str, variables: Mapping[str, Any]) -> bool:
        """Return whether an option's template, or a variable that it uses, applies the filter ``from_yaml``.

        That filter turns an empty file into null, which only the template distinguishes from the user's own null.
        """
        sources = list((private_names.read(self._task, "get_ds")() or {}).values())
        if any(isinstance(arguments, Mapping) and arguments.get(option, "") is None for arguments in sources):
            return False  # the task's own null overrides module_defaults
        for entry in self._task.module_defaults or ():
            sources.extend(entry.values())
        templates = [str(arguments.get(option)) for arguments in sources if isinstance(arguments, Mapping)]

        visited: set[str] = set()
        while templates:
            names = set(re.findall(r"\w+", templates.pop())) - visited
            visited |= names
            templates += [variables[name] for name in names if isinstance(variables.get(name), str)]
        return "from_yaml" in visited

    def _is_in_lockstep(self) -> bool:
        """Return whether all hosts of the play finish a task before any host starts the next."""
        if not private_names.find(self._task, "_parent"):
            return False
        play = self._get_play()
        return play is not None and str(play.strategy).rpartition(".")[2] in ("linear", "debug")

    def _identify_call_site(self) -> str:
        """Return a text for the task's play and the includes that lead to the task. All hosts and batches share it."""
        parts = [private_names.read(self._get_play(), "_uuid")]
        parent = private_names.read(self._task, "_parent")
        while parent is not None:
            parts.append(_get_position(parent))
            parent = private_names.read(parent, "_parent")
        return " ".join(parts)

    def _find_task_origin(self) -> TaskOrigin:
        """Return where the task was written."""
        if not private_names.find(self._task, "_parent"):
            return TaskOrigin()
        positions = []
        element = self._task
        while element is not None:
            if hasattr(element, "action"):  # a block may report the position of its play
                positions.append(_get_position(element))
            element = private_names.read(element, "_parent")
        has_loop = self._task.loop is not None
        play_id = private_names.find(self._get_play(), "_uuid", "")
        return TaskOrigin(play_id, tuple(positions), self._is_in_only_playbook(), has_loop)

    def _is_in_only_playbook(self) -> bool:
        """Return whether the task's playbook is the whole run: no other imports it, or is named in the same command."""
        is_imported = private_names.find(self._get_play(), "_included_path", "unknown") is not None
        return not is_imported and len(context.CLIARGS.get("args", ())) <= 1

    def _lets_hosts_run_ahead(self) -> bool:
        """Return whether the play has one of Ansible's strategies in which no host waits for the others."""
        return bool(self._get_play().strategy.endswith(("free", "host_pinned")))

    def _read_play_variables(self) -> dict[str, Any]:
        """Return the unevaluated variables that the keyword ``hosts`` sees; none is from the inventory."""
        manager = private_names.read(self._task, "get_variable_manager")()
        return manager.get_vars(play=self._get_play())

    def _list_play_vars(self) -> set[str]:
        """Return the names in the play's keyword ``vars``."""
        return set(self._get_play().vars)

    def _parse_returned_data(self, res: Mapping[str, Any], *args: Any, **kwargs: Any) -> Any:
        """Let Ansible parse a module's output, after removing facts, inventory changes and control characters."""
        sanitized, warnings = host_output.sanitize(res)
        self._filtered.append(warnings)
        self._raw_output = res
        return super()._parse_returned_data(sanitized, *args, **kwargs)

    def _configure_module(self, module_name: str, module_args: dict[str, Any], task_vars: dict[str, Any]) -> Any:
        """Build the module's payload, and then mask the secrets in its options."""
        with _garbage_collector_disabled(), _supply_import_lists():
            module, path = super()._configure_module(module_name, module_args, task_vars)
        self.mask_module_options(module_args)
        return dataclasses.replace(module, b_module_data=self._speed_up_imports(module.b_module_data)), path

    def _speed_up_imports(self, script: bytes) -> bytes:
        """Return a module's script with the faster importer, and with bytecode if the controller's Python runs it."""
        interpreter = os.fsdecode(script[: script.find(b"\n")]).removeprefix("#!")
        if self._transport == "local" and host_bytecode.is_own_python(interpreter):
            script = host_process.edit_code(script, host_bytecode.supply_for_call)
        return insert_importer(script)

    @contextlib.contextmanager
    def _share_host_process(self) -> Iterator[None]:
        """Let the steps within the block share a process on the host. It ends with the outermost such block."""
        if self._host_process:
            yield
            return
        self._host_process = host_process.HostProcess(host_bytecode.supply_for_process)
        try:
            yield
        finally:
            self._host_process.stop()
            self._host_process = None

    def _may_use_process(self, module: str, task_vars: Mapping[str, Any]) -> bool:
        """Return whether the task's process may run a module. Raise OptionError if the user's variable is invalid."""
        if self._host_process is None or module.startswith("ansible.") or not _supports_process(self._connection):
            return False
        variables = self._get_target_variables(task_vars)
        if REUSE_PROCESS not in variables:
            return True
        try:
            return bool(boolean(evaluate(self._templar, variables, REUSE_PROCESS)))
        except TypeError as error:
            raise OptionError(f"{REUSE_PROCESS}: set it to true or false") from error

    def _read_step_timeout(self, configured_wait: int = 0) -> int:
        """Return the seconds for which the host may stay silent, or 0 for no limit. Raise OptionError if invalid."""
        variables = self._get_target_variables(self._variables)
        if STEP_TIMEOUT in variables:
            return step_deadlines.parse(evaluate(self._templar, variables, STEP_TIMEOUT))
        run = scheduled_run.read(self._variables)
        if run is None:
            return 0
        is_last_batch = batch_sizes.is_last_batch(self._variables, self._get_play().order)
        return step_deadlines.choose_default(run, is_last_batch, configured_wait)

    @contextlib.contextmanager
    def _limit_silence(self, configured_wait: int = 0) -> Iterator[None]:
        """Raise AnsibleConnectionFailure if the block waits for the host beyond its deadline, or one already has."""
        timeout = self._read_step_timeout(configured_wait)
        if not timeout or self._is_probing:
            yield
            return

        host = self._get_target_host()
        if step_deadlines.is_silent(host, self._variables):
            raise AnsibleConnectionFailure(step_deadlines.explain_silence())
        try:
            with step_deadlines.interrupt_after(timeout + configured_wait):
                yield
        except step_deadlines.DeadlinePassed as interruption:
            if self._awaits_service:
                _abandon_connection(self._connection, interruption)
                raise step_deadlines.ServiceOverdue(timeout + configured_wait) from None
            step_deadlines.note_silent(host, self._variables)
            _abandon_connection(self._connection, interruption)
            raise AnsibleConnectionFailure(step_deadlines.explain_silence(timeout + configured_wait)) from None

    @contextlib.contextmanager
    def _wait_for_service(self, subject: str) -> Iterator[None]:
        """Attribute a deadline that the block misses to a service, provided that its host still answers.

        Raises:
            ServiceOverdue: The host answers.
            AnsibleConnectionFailure: It does not, and is silent from now on. The message names ``subject``.
        """
        self._awaits_service = True
        try:
            yield
        except step_deadlines.ServiceOverdue as overdue:
            if self._answers_probe():
                raise
            step_deadlines.note_silent(self._get_target_host(), self._variables)
            explanation = step_deadlines.explain_silence(overdue.seconds)
            raise AnsibleConnectionFailure(f"{explanation}. The step was for {subject}") from None
        finally:
            self._awaits_service = False

    def _answers_probe(self) -> bool:
        """Return whether the host runs a trivial module in time."""
        self._is_probing = True
        try:
            if self._host_process:  # it may be occupied by the abandoned step
                self._host_process.stop()
            with step_deadlines.interrupt_after(step_deadlines.PROBE_SECONDS):
                return not self.run_module("ansible.legacy.ping", {}, self._variables).get("failed")
        except step_deadlines.DeadlinePassed as interruption:
            _abandon_connection(self._connection, interruption)
            return False
        finally:
            self._is_probing = False

    def _low_level_execute_command(self, cmd: str, *args: Any, **kwargs: Any) -> Any:
        """Run a command on the host, within the step's deadline."""
        with self._limit_silence(self._configured_wait):
            return self._execute_on_host(cmd, *args, **kwargs)

    def _execute_on_host(self, cmd: str, *args: Any, **kwargs: Any) -> Any:
        """Run a module's script in the task's process if that is possible, and any other command as Ansible does."""
        execute = super()._low_level_execute_command
        process = self._host_process
        script = kwargs.get("in_data")
        step = None
        if self._module_for_process and isinstance(script, bytes):
            step = host_process.split_script(self._module_for_process, script)
        if step is None or process is None or process.has_failed_to_start:
            return execute(cmd, *args, **kwargs)

        if not process.is_running:
            refusal = self._start_process(process, cmd)
            if refusal is not None:  # a second attempt could lock the account
                return refusal
        output = process.run(step)
        if output is None:
            return execute(cmd, *args, **kwargs)

        stderr = output.stderr.decode(errors="replace")
        if output.status != _SSH_FAILED:
            return {"rc": output.status, "stdout": output.stdout.decode(errors="replace"), "stderr": stderr}
        if self._connection.get_option("reconnection_retries"):
            return execute(cmd, *args, **kwargs)
        reason = escape_controls(stderr.strip().rpartition("\n")[2])
        raise AnsibleConnectionFailure(f"The SSH connection was lost during a step; run again. {reason}".strip())

    def _start_process(self, process: host_process.HostProcess, python: str) -> Mapping[str, Any] | None:
        """Try to start the process with the command of the host's Python. Return its output if become has failed."""
        command = f"{python} {shlex.join(process.arguments)}"
        with _lend_ssh_client(self._connection, process):
            output: Mapping[str, Any] = super()._low_level_execute_command(command, in_data=process.program)
            if not process.has_failed_to_start:
                return output
        if process.has_timed_out:
            cause = "A host's Python did not answer in time, so each step starts it again"
            remedy = Remedy(f"If that recurs, set {REUSE_PROCESS}: false for the host to avoid the wait")
            messages.report(Message("host-process-timed-out", cause, remedy))
        return None

    def _is_pipelining_enabled(self, module_style: str, wrap_async: bool = False) -> bool:
        """Force pipelining for Python modules, whatever the user has configured."""
        return module_style == "new"

    def _transfer_data(self, *args: Any, **kwargs: Any) -> NoReturn:
        """Refuse to write a module or its options to a file, on the controller and on the host."""
        raise AnsibleNotKnown(
            "this ansible-core release would write the module with its passphrases to the host's disk, so it was not "
            "sent; install a supported release (docs/reference/supported.md)"
        )


def _get_position(element: Any) -> str:
    """Return ``file:line`` of a task or block."""
    return str(private_names.read(element, "get_path")())


def _supports_process(connection: Any) -> bool:
    """Return whether a ``HostProcess`` is known to work with this Ansible, connection and become method."""
    if not release.__version__.startswith(_KNOWN_RELEASES):
        return False
    if not _PLUGINS_WITH_PROCESS.fullmatch(type(connection).__module__):
        return False
    if connection.become and not _PLUGINS_WITH_PROCESS.fullmatch(type(connection.become).__module__):
        return False
    if connection.get_option("password") or private_names.read(connection, "_play_context").password:
        return False
    shell = private_names.find(connection, "_shell")
    return shell is not None and shell.SHELL_FAMILY == "sh" and private_names.has(connection, "_send_initial_data")


def _abandon_connection(connection: Any, interruption: BaseException) -> None:
    """End the SSH client whose wait was interrupted. The child of another connection may be the step, and stays."""
    shell = private_names.find(connection, "_shell")
    if shell is not None:
        shell.tmpdir = None
    if connection.transport != "ssh":
        return
    # The ssh plugin has its client only in local variables.
    for frame, _line in traceback.walk_tb(interruption.__traceback__):
        for value in frame.f_locals.values():
            if isinstance(value, subprocess.Popen):
                value.terminate()


class _ClientTaken(BaseException):
    """Leaves the ssh plugin, which would wait for its client to exit, and would retry after an ordinary exception."""


@contextlib.contextmanager
def _lend_ssh_client(connection: Any, process: host_process.HostProcess) -> Iterator[None]:
    """Offer the SSH client that the block starts to a process, and leave the block as soon as that process runs.

    Until then, the ssh plugin handles the login, become, errors and retries as usual.
    """

    def attach(stdin: IO[bytes], _program: bytes, client: subprocess.Popen[bytes]) -> None:
        process.attach(client)
        if process.is_running:
            raise _ClientTaken
        stdin.close()

    connection._send_initial_data = attach
    try:
        with contextlib.suppress(_ClientTaken):
            yield
    finally:
        del connection._send_initial_data


def _list_action_groups(name: str, action: Any) -> list[str]:
    """Return the entries of ``module_defaults`` for the groups of this collection that have an action."""
    if not name.startswith("keyops.lifecycle."):
        return []
    by_option = [option for option in ("vault", "policy") if option in action.argument_spec]
    return [f"group/keyops.lifecycle.{group}" for group in ("all", *by_option)]


def _is_output_json() -> bool:
    return "json" in C.DEFAULT_STDOUT_CALLBACK


def insert_importer(script: bytes) -> bytes:
    """Make a host's script install the importer before it loads anything from its zip file.

    A script of an unknown form is returned as it is, which affects only its speed.
    """
    source = (Path(__file__).parents[2] / "module_utils" / "_importing.py").read_text(encoding="utf-8")
    program = f"{source}\ninstall_zip_importer()\n"
    statement = f"\nexec({program!r}, {{'__name__': 'keyops_importing'}})"
    return script.replace(_START_OF_MAIN, statement.encode() + _START_OF_MAIN, 1)


@functools.cache
def load_template_plugins() -> None:
    """Load the filters, tests and lookups of the roles.

    To find one filter or test, Ansible loads all those of its collection. Unless the main process has done so, every
    worker does, even for the condition of a skipped task.
    """
    filter_loader.get("ansible.builtin.bool")
    filter_loader.get("keyops.lifecycle.key_id")
    test_loader.get("keyops.lifecycle.archivable")
    for name in _LOOKUPS:
        lookup_loader.get(name, class_only=True)


@functools.cache
def load_actions(names: tuple[str, ...]) -> None:
    """Load actions of this collection that no task names, so that not each worker has to."""
    for name in names:
        action_loader.get(f"keyops.lifecycle.{name}", class_only=True)


def require_evaluated(options: Mapping[str, Any]) -> None:
    """Raise OptionError or AnsibleNotKnown with the message of the filter or lookup that failed in a task's option."""
    for value in options.values():
        if isinstance(value, Mapping) and _UNEVALUATED in value:
            message = str(value[_UNEVALUATED])
            error_class = AnsibleNotKnown if private_names.CAUSE in message else OptionError
            raise error_class(message)


def _get_warning_text(warning: Any) -> str:
    """Return the text of a warning. Ansible's own are objects, and an action's are strings."""
    event = getattr(warning, "event", None)
    return str(event.msg if event else warning)


@contextlib.contextmanager
def buffered_python() -> Iterator[None]:
    """Hide ``PYTHONUNBUFFERED`` from child processes. With it, a local host reads its module one byte at a time."""
    value = os.environ.pop("PYTHONUNBUFFERED", None)
    try:
        yield
    finally:
        if value is not None:
            os.environ["PYTHONUNBUFFERED"] = value


@contextlib.contextmanager
def _supply_import_lists() -> Iterator[None]:
    """Give Ansible the imports of this collection's files while it packs one module, instead of their syntax trees."""
    module_common = private_names.import_owner("_compile_module_ast")
    parse = private_names.find(module_common, "_compile_module_ast")
    if parse is None or not release.__version__.startswith(_KNOWN_RELEASES):
        yield
        return

    trees = import_lists.ImportTrees()

    def list_or_parse(module_name: str, source_code: str | bytes) -> ast.Module:
        return trees.build(module_name, source_code) or import_lists.parse_once(parse, module_name, source_code)

    module_common._compile_module_ast = list_or_parse
    try:
        yield
    finally:
        module_common._compile_module_ast = parse


@contextlib.contextmanager
def _garbage_collector_disabled() -> Iterator[None]:
    """Disable the garbage collector while Ansible builds a module's payload.

    Ansible parses every file of a module to find its imports, while all other hosts wait. The syntax trees trigger
    repeated collections over everything that the worker has inherited, which take a third of that time. The surviving
    objects are frozen, since the worker exits with its task.
    """
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if enabled:
            gc.enable()
