# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The private names of Ansible that the collection uses, and what happens if a release of ansible-core lacks one.

Only module_runner.py, ansible_internals.py and, on hosts, module_utils/_module.py use them. An action may also use its
own ``_templar`` and ``_loader``, which are checked before it starts.

Invariants:

- No private name is imported or read while the collection loads, so a missing one never stops a whole playbook.
- Without a name, either the feature falls back, or the task that needs the name fails with ``AnsibleNotKnown``.
- A name that masks, pipes or sanitizes secrets never falls back to less protection.
"""

from __future__ import annotations

import enum
import importlib
from dataclasses import dataclass
from typing import Any

from ...module_utils._base.errors import AnsibleNotKnown
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy

#: How every message about a missing name begins.
CAUSE = "this ansible-core release lacks"
_REMEDY = "install a supported release (docs/reference/supported.md), or update keyops.lifecycle"


class Effect(enum.Enum):
    """What happens without a name."""

    #: The task that needs the name fails. Another task that can do without it warns.
    FAILS = enum.auto()
    #: The feature falls back, and the user gets one warning.
    WARNS = enum.auto()
    #: The feature falls back, and a user would not miss it.
    SILENT = enum.auto()


@dataclass(frozen=True)
class PrivateName:
    """The use of one private name.

    Attributes:
        purpose: What needs it. It completes the words "which keyops.lifecycle uses to".
        module: The Python module that has it, unless it is a member of an object.
    """

    effect: Effect
    purpose: str
    module: str = ""


_FAILS, _WARNS, _SILENT = Effect.FAILS, Effect.WARNS, Effect.SILENT

NAMES = {
    # Members of plugins
    "_task": PrivateName(_FAILS, "read a task and mask its options"),
    "_connection": PrivateName(_FAILS, "check a task's connection"),
    "_templar": PrivateName(_FAILS, "evaluate variables"),
    "_loader": PrivateName(_FAILS, "read files of variables"),
    "_display": PrivateName(_FAILS, "display warnings and reports"),
    "_play_context": PrivateName(_FAILS, "read the settings of a connection"),
    "_shared_loader_obj": PrivateName(_FAILS, "run another module within a task"),
    "_discovered_interpreter": PrivateName(_SILENT, "save later tasks the search for a host's Python"),
    "_discovered_interpreter_key": PrivateName(_SILENT, "save later tasks the search for a host's Python"),
    # What actions set or override, and only Ansible reads
    "_requires_connection": PrivateName(_SILENT, "mark the tasks that run only on the controller"),
    "_supports_check_mode": PrivateName(_SILENT, "allow check mode, which is the default"),
    "_supports_async": PrivateName(_SILENT, "refuse async, which is the default"),
    "BYPASS_HOST_LOOP": PrivateName(_SILENT, "load code once for all workers"),
    "finalize_task_arg": PrivateName(_SILENT, "print the error of a filter or lookup only once"),
    # The way of a module to its host
    "_execute_module": PrivateName(_FAILS, "run a module on a host"),
    "_configure_module": PrivateName(_FAILS, "mask a module's secrets in debug output"),
    "_is_pipelining_enabled": PrivateName(_FAILS, "pipe a module with its secrets to a host"),
    "_transfer_data": PrivateName(_FAILS, "keep a module's secrets off a host's disk"),
    "_parse_returned_data": PrivateName(_FAILS, "sanitize a host's output"),
    "_low_level_execute_command": PrivateName(_WARNS, "run a task's steps faster, in one process on the host"),
    "_send_initial_data": PrivateName(_WARNS, "run a task's steps faster, in one process on the host"),
    "_shell": PrivateName(_WARNS, "run a task's steps faster, and to skip the cleanup of a silent host"),
    "_compile_module_ast": PrivateName(_SILENT, "pack a module faster", "ansible.executor.module_common"),
    # Tasks and plays
    "get_play": PrivateName(_FAILS, "read a task's play"),
    "get_path": PrivateName(_FAILS, "find where a task was written"),
    "get_ds": PrivateName(_FAILS, "distinguish an empty policy file from no policy"),
    "get_variable_manager": PrivateName(_FAILS, "read a play's variables"),
    "_parent": PrivateName(_FAILS, "let the hosts of a play work together"),
    "_uuid": PrivateName(_FAILS, "recognize a play in all its batches"),
    "_play": PrivateName(_SILENT, "run no handlers after a renewal if none listens to it"),
    "_included_path": PrivateName(_SILENT, "recognize a playbook that is the whole run"),
    # Variables, the inventory and roles
    "raw_get": PrivateName(_FAILS, "read a host's variables without evaluating its secrets"),
    "_variable_manager": PrivateName(_FAILS, "find where a variable was set"),
    "_nonpersistent_fact_cache": PrivateName(_FAILS, "recognize variables from set_fact"),
    "_vars_cache": PrivateName(_FAILS, "recognize variables from include_vars"),
    "safe_basedir": PrivateName(_FAILS, "recognize variables from a playbook's directory"),
    "HostVars": PrivateName(_FAILS, "read a host's variables as another run would", "ansible.vars.hostvars"),
    "_inventory": PrivateName(_FAILS, "read the inventory's hosts and groups"),
    "_sources": PrivateName(_FAILS, "find the inventory's group_vars"),
    "get_vars_from_inventory_sources": PrivateName(_FAILS, "read the inventory's group_vars", "ansible.vars.plugins"),
    "find_vars_files": PrivateName(_FAILS, "find the files with the variables of a group or host"),
    "Origin": PrivateName(_FAILS, "find the file that sets a variable", "ansible._internal._datatag._tags"),
    "_engine": PrivateName(_SILENT, "evaluate the members of a list only when they are read"),
    "split_host_pattern": PrivateName(_FAILS, "check a host pattern", "ansible.inventory.manager"),
    "LookupModule": PrivateName(_FAILS, "match a host pattern", "ansible.plugins.lookup.inventory_hostnames"),
    # On hosts, where _module.py handles their absence
    "_log_invocation": PrivateName(_WARNS, "write a module's masked options to the system log"),
    "_diff": PrivateName(_SILENT, "return a diff only with --diff"),
}


def require(owner: object, *names: str) -> None:
    """Raise AnsibleNotKnown unless an object of Ansible has all these members."""
    for name in names:
        if not hasattr(owner, name):
            raise AnsibleNotKnown(f"{_describe(name)}; {_REMEDY}")


def read(owner: object, name: str) -> Any:
    """Return a member of an object of Ansible, or raise AnsibleNotKnown."""
    require(owner, name)
    return getattr(owner, name)


def load(name: str) -> Any:
    """Import a function or class of Ansible, or raise AnsibleNotKnown."""
    return read(import_owner(name), name)


def has(owner: object, name: str) -> bool:
    """Return whether an object of Ansible has a member. If not, warn as the table demands; the caller falls back."""
    if hasattr(owner, name):
        return True
    if NAMES[name].effect is not Effect.SILENT:
        from . import task_messages  # not at the top: that module uses this one

        # The caller may be outside any task. Ansible displays each text only once in a run.
        cause = f"{_describe(name)}. The run continues without that"
        task_messages.display([Message("ansible-lacks-feature", cause, Remedy(_REMEDY))])
    return False


def find(owner: object, name: str, default: object = None) -> Any:
    """Return a member of an object of Ansible. Without it, warn as the table demands, and return the default."""
    return getattr(owner, name) if has(owner, name) else default


def import_owner(name: str) -> Any:
    """Return the Python module that should have a name, or None if this release lacks the whole module."""
    try:
        return importlib.import_module(NAMES[name].module)
    except ImportError:
        return None


def _describe(name: str) -> str:
    return f"{CAUSE} {name}, which keyops.lifecycle uses to {NAMES[name].purpose}"
