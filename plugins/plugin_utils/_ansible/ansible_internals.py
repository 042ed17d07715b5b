# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""All that this collection uses of Ansible's private names. A release of ansible-core that changes one is met here.

- ``_execute_module`` runs a module on a host. Ansible has no public name for it; every action plugin uses this one.
- ``_parse_returned_data`` reads what the module printed. From there on Ansible acts on it (it registers secrets, keeps
  warnings to show them, sets facts), so what a host may not say is taken out before.
- ``_configure_module`` puts the options into the module. After it nobody needs them in clear, and ``ANSIBLE_DEBUG``
  prints them.
- ``_is_pipelining_enabled`` decides whether the module goes through a pipe or lies in a file on the host.
- ``finalize_task_arg`` evaluates an option. Since ansible-core 2.19 an error there is printed three times, with source
  code of the role. So the error of one of our filters or lookups becomes an ordinary failure of the task.
- ``hostvars.raw_get`` gives a host's variables as they were written, so that no value is evaluated for its name.
- ``_task_fields``, ``_task`` and ``_result`` are how callbacks read a result before ansible-core 2.19.
- ``Task.get_ds`` has a task as it was written, and ``_parent`` leads to its play.

What ansible-core 2.17 to 2.22 call in the same way is overridden with whatever arguments and return values they use.
"""

from __future__ import annotations

import atexit
import contextlib
import gc
import importlib
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleError
from ansible.plugins.action import ActionBase

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AnsibleNotKnown, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import host_output

_OWN_PLUGIN_FAILED = re.compile(r"The (?:filter|lookup) plugin 'keyops\.lifecycle\.\w+' failed: (.+)", re.DOTALL)
#: The only member of an option that could not be evaluated.
_UNEVALUATED = "__keyops_unevaluated"

atexit.register(gc.freeze)  # no search for garbage in a process that is ending


class ModuleRunner(ActionBase):
    """An action that runs modules on hosts: through a pipe, and without believing what the host says about the play."""

    #: The warnings of each output that went through the filter.
    _filtered: list[list[str]]

    @classmethod
    def finalize_task_arg(cls, *args: Any, **kwargs: Any) -> Any:
        """The value of an option, or a note for ``require_evaluated``."""
        try:
            return super().finalize_task_arg(*args, **kwargs)
        except AnsibleError as error:
            failure = _OWN_PLUGIN_FAILED.search(str(error))
            if failure:
                return {_UNEVALUATED: failure[1]}
            raise

    def run_module(self, name: str, options: dict[str, Any], task_vars: dict[str, Any]) -> TaskResult:
        """The result of the module ``name`` on the task's host."""
        filtered: list[list[str]] = []
        self._filtered = filtered
        result = self._execute_module(module_name=name, module_args=options, task_vars=task_vars)
        if not filtered:
            raise AnsibleNotKnown(
                "this ansible-core release is unsupported by keyops.lifecycle, so the host's reply was discarded; "
                "install a supported release (docs/reference/supported.md)"
            )
        ansible_warnings = result.pop("warnings", None) or []
        warnings = [_read_text(warning) for warning in ansible_warnings] + filtered[-1]
        if warnings:
            return {**result, "warnings": warnings}
        return dict(result)

    def forget_secrets(self, options: dict[str, Any]) -> None:
        """Mask the secrets among the options of a module, in place: it has them."""
        raise NotImplementedError

    def _parse_returned_data(self, res: Mapping[str, Any], *args: Any, **kwargs: Any) -> Any:
        sanitized, warnings = host_output.remove_orders(res)
        self._filtered.append(warnings)
        return super()._parse_returned_data(sanitized, *args, **kwargs)

    def _configure_module(self, module_name: str, module_args: dict[str, Any], task_vars: dict[str, Any]) -> Any:
        with _garbage_kept():
            built = super()._configure_module(module_name, module_args, task_vars)
        self.forget_secrets(module_args)
        return built

    def _is_pipelining_enabled(self, module_style: str, wrap_async: bool = False) -> bool:
        return module_style == "new"


def load_filters() -> None:
    """Import this collection's filters, which Ansible loads all at once.

    It loads a task's action in its main process, and then forks a worker for each host. What is not loaded by then is
    loaded by every worker that needs it, even for the condition of a skipped task.
    """
    for path in (Path(__file__).parents[2] / "filter").glob("*.py"):
        importlib.import_module(f"ansible_collections.keyops.lifecycle.plugins.filter.{path.stem}")


def require_evaluated(options: Mapping[str, Any]) -> None:
    """Raise OptionError with the message of the filter or lookup that failed in one of a task's options."""
    for value in options.values():
        if isinstance(value, Mapping) and _UNEVALUATED in value:
            raise OptionError(str(value[_UNEVALUATED]))


def _read_text(warning: Any) -> str:
    """A warning of Ansible's own, which is an object since ansible-core 2.19."""
    event = getattr(warning, "event", None)
    return str(event.msg if event else warning)


def variables_of(hosts: Iterable[str], task_vars: Mapping[str, Any]) -> Iterator[tuple[str, dict[str, Any], set[str]]]:
    """Each host, its variables as written, and the names of those that do not come from play, role or task."""
    hostvars = task_vars["hostvars"]
    own = hostvars.raw_get(task_vars["inventory_hostname"])
    shared = {name: value for name, value in task_vars.items() if name not in own}
    for host in hosts:
        written = hostvars.raw_get(host)
        yield host, {**shared, **written}, set(written)


def is_loaded(task: Any, option: str, variables: Mapping[str, Any]) -> bool:
    """Whether an option, or a variable that it uses, was written with ``from_yaml``.

    That filter turns an empty file into null, and only the source tells it from a null that the user wrote.
    """
    sources = list((task.get_ds() or {}).values())
    for entry in task.module_defaults or ():
        sources.extend(entry.values())
    templates = [str(arguments.get(option)) for arguments in sources if isinstance(arguments, Mapping)]

    visited: set[str] = set()
    while templates:
        names = set(re.findall(r"\w+", templates.pop())) - visited
        visited |= names
        templates += [variables[name] for name in names if isinstance(variables.get(name), str)]
    return "from_yaml" in visited


def is_in_lockstep(task: Any) -> bool:
    """Whether all hosts of the play finish a task before any starts the next."""
    if not getattr(task, "_parent", None):
        return False
    play = task.get_play()
    return play is not None and str(play.strategy).rpartition(".")[2] in ("linear", "debug")


def evaluate(templar: Any, variables: Mapping[str, Any], name: str) -> Any:
    """A host's variable, or None where it cannot be evaluated: whatever uses it fails with Ansible's own message."""
    try:
        return templar.copy_with_new_env(available_variables=variables).template(variables.get(name))
    except AnsibleError:
        return None


def take_ended_task(result: Any) -> tuple[Any, Mapping[str, Any], Mapping[str, Any]]:
    """The task, its fields and its result, from what a callback gets."""
    if hasattr(result, "task_fields"):
        return result.task, result.task_fields, result.result
    return result._task, result._task_fields, result._result


@contextlib.contextmanager
def _garbage_kept() -> Iterator[None]:
    """Keep what is no longer used for a moment.

    Ansible parses every file of a module to see what it imports, while all other hosts wait. The many objects of that
    make Python look for garbage again and again, in all that this process has inherited: a third of the time. What is
    there at the end is not looked at again: this process ends with its task.
    """
    enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if enabled:
            gc.enable()
