# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find mistyped variables. The valid names are read from the roles and playbooks, so no separate list can go stale.

A variable that users set is listed in a role's argument spec, or is used by a playbook that does not define it. Only
the settings of connections belong to neither. Every other name with the prefix is a result for plays to read.
Internal names begin with ``__keyops_`` and are not checked.
"""

from __future__ import annotations

import difflib
import functools
import re
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

PREFIX = "keyops_"
#: Only the roles define it. It has the keys on which they work.
KEYS_OF_ROLE = "__keyops_keys"
#: A host's keys are in this variable, and in all whose names have the following prefix (key_lists.py).
KEYS = "keyops_keys"
KEY_LIST_PREFIX = f"{KEYS}__"
#: In a module's option ``keys``, a role replaces an item that has a mistake with one that has this member.
ITEM_FAILURE = "_failure"
#: Set to false, it makes each step on an SSH host a call of its own. Every action reads it.
REUSE_PROCESS = "keyops_reuse_process"
#: The seconds for which a host may stay silent during a step. Every action reads it.
STEP_TIMEOUT = "keyops_step_timeout"
_CONNECTION_SETTINGS = {REUSE_PROCESS, STEP_TIMEOUT}

_COLLECTION = Path(__file__).parents[3]
_NAME = re.compile(rf"\b{PREFIX}[a-z0-9_]+")
#: An option of an argument spec of a role. One that Ansible must not evaluate is listed there as an alias.
_OPTION = re.compile(rf"^      (?:  aliases: \[)?({PREFIX}\w+)[:\]]", re.MULTILINE)
#: A variable that a playbook defines itself, in ``vars`` or with ``register``.
_DEFINED_BY_PLAYBOOK = re.compile(rf"^\s*(?:register: )?({PREFIX}\w+)(?::|$)", re.MULTILINE)
#: Results that may come back as variables: the role testing approves the request that a play names, and later jobs of a
#: workflow get the artifacts of earlier ones.
_INPUTS = {"keyops_request", "keyops_log_head", "keyops_result"}
#: Facts that plugins set. Ansible also provides them as variables, and may cache them for later runs.
_FACTS = {"keyops_age_recipients"}
#: By an unknown name, the variable that does its job. The most similar name would be one with another job.
_MEANT = {"keyops_rotation_certify": "keyops_issuer"}


def list_key_lists(names: Iterable[str]) -> list[str]:
    """Return the sorted names of a host's lists of keys, other than ``keyops_keys`` itself."""
    # YAML reads a name such as 8080 or on as a number or a boolean.
    return sorted(name for name in names if str(name).startswith(KEY_LIST_PREFIX))


def find_unknown(variables: Mapping[str, object], given: Iterable[str] = ()) -> list[str]:
    """Return the ``keyops_*`` variable names that the collection does not know, except registered task results.

    Args:
        given: The names that the user has set. A read-only variable among them counts as unknown.
    """
    names = {name for name in variables if str(name).startswith(PREFIX)} - _FACTS
    names.difference_update(list_key_lists(names))
    unknown = names - _list_all() - _INPUTS - _CONNECTION_SETTINGS
    read_only = names.intersection(given) - list_settable() - _INPUTS
    return sorted(name for name in unknown | read_only if not _is_registered(variables[name]))


def has_all(required: Iterable[str], defined: Collection[str]) -> bool:
    """Return whether a host has the variables that a playbook requires. Disks count as keys."""
    missing = {name for name in required if name not in defined}
    if "keyops_disks" in defined or list_key_lists(defined):
        missing.discard(KEYS)
    return not missing


def _is_registered(value: object) -> bool:
    """Return whether a value is a task's result, which a play may register under any name."""
    return isinstance(value, Mapping) and ("changed" in value or "failed" in value)


def describe_unknown(name: str, hosts: str = "") -> str:
    """Return the warning that this collection has no variable ``name``, suggesting the most similar known one.

    ``hosts`` is optional text that says which hosts set the variable.
    """
    nearest = find_nearest(name)
    remedy = f"did you mean {nearest}?" if nearest else "correct its name."
    subject = f"{name} ({hosts})" if hosts else name
    return (
        f"{subject}: keyops.lifecycle has no such variable; {remedy} If it is your own, "
        f"use a prefix other than {PREFIX}."
    )


def find_nearest(name: str) -> str:
    """Return the known variable name that is most similar, or an empty string."""
    if name in _MEANT:
        return _MEANT[name]
    list_name = name.removeprefix(f"{KEYS}_")
    if list_name != name:
        return KEY_LIST_PREFIX + list_name
    # Compare without the common prefix, which would make any two names similar.
    endings = [known.removeprefix(PREFIX) for known in sorted(list_settable())]
    matches = difflib.get_close_matches(name.removeprefix(PREFIX), endings, n=1, cutoff=0.75)
    return PREFIX + matches[0] if matches else ""


@functools.cache
def list_settable() -> frozenset[str]:
    """Return the names of the variables that users may set."""
    names = _find_names(_OPTION, "roles/*/meta/argument_specs.yml") | _CONNECTION_SETTINGS
    for playbook in _read_texts("playbooks/*.yml"):
        names |= set(_NAME.findall(playbook)) - set(_DEFINED_BY_PLAYBOOK.findall(playbook))
    return frozenset(names)


@functools.cache
def list_set_by_playbooks() -> frozenset[str]:
    """Return the names of the variables that the collection's own plays set."""
    return frozenset(_find_names(_DEFINED_BY_PLAYBOOK, "playbooks/*.yml"))


@functools.cache
def _list_all() -> frozenset[str]:
    """Return every variable name that the roles and playbooks mention."""
    return frozenset(_find_names(_NAME, "roles/*/*/*.yml") | _find_names(_NAME, "playbooks/**/*.yml"))


def _find_names(expression: re.Pattern[str], file_pattern: str) -> set[str]:
    """Return all matches of a regular expression in the collection's files that match a glob pattern."""
    names = set()
    for text in _read_texts(file_pattern):
        names.update(expression.findall(text))
    return names


@functools.cache
def _read_texts(pattern: str) -> tuple[str, ...]:
    """Return the contents of the collection's files that match a glob pattern."""
    return tuple(path.read_text(encoding="utf-8") for path in _COLLECTION.glob(pattern))
