# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out how a line that suits the role's own call would differ in the collection's playbooks.

Those playbooks have no facts, and their own directory. The role's own call works despite such a difference, so it
only causes a warning.

- Public options are evaluated again. A certificate's names may use facts, which the playbooks gather for them.
- Secrets are compared as they were written. One is evaluated only on trial, and only if no lookup can then store a
  secret (lookup_trials.py).
- A warning names variables, lookups and files, and never a value.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace
from typing import Any

from ...module_utils._base import withheld_secrets
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from .._items import unknown_names
from . import ansible_internals, key_lists, role_secrets, written_values
from .lookup_trials import COLLECTION, FILE_LOOKUPS, HARMLESS_LOOKUPS, Trial
from .role_versions import Version
from .written_values import Usage

_PLAYBOOKS = str(COLLECTION / "playbooks")
_ROLE = str(COLLECTION / "roles" / "rotate")
_DIRECTORIES = {"playbook_dir": _PLAYBOOKS, "role_path": _ROLE, "ansible_search_path": [_ROLE, _PLAYBOOKS]}
_FACTS = "ansible_facts"
#: The lookups that search for a file, including those that no trial runs.
_SEARCHING_LOOKUPS = FILE_LOOKUPS | {"template", "sops"}

_USE_INVENTORY = "Set that value in the inventory"
_USE_ABSOLUTE_PATH = "Use an absolute path, which must name the existing file"
_USE_APPLY = "Or remove the line, let the role call keyops.lifecycle.apply, and schedule your own play"

#: A cause and its remedy.
_Difference = tuple[str, str]


def list_messages(templar: Any, called: Version, lists: key_lists.Lists, line: str) -> list[Message]:
    """Return the warnings for one line of ``lists``, which are the inventory's with this run's facts and directory."""
    own = replace(lists, names=[line])
    moved = replace(own, variables={**own.variables, **_DIRECTORIES})
    nightly = replace(own, variables=_remove_facts(moved.variables))
    differences = [
        *_compare_directories(templar, own, moved),
        *_compare_facts(templar, own),
        *_compare_secrets(templar, called, moved, nightly),
    ]
    return [
        Message(
            "role-list-differs", escape_controls(f"{line}: {cause}"), Remedy(escape_controls(f"{remedy}. {_USE_APPLY}"))
        )
        for cause, remedy in dict.fromkeys(differences)
    ]


def _compare_directories(templar: Any, own: key_lists.Lists, moved: key_lists.Lists) -> Iterator[_Difference]:
    usage = _trace_public_options(own, ())
    suspects = [*sorted(usage.names & _DIRECTORIES.keys()), *_name_lookups(usage.lookups - {"env", "vars"})]
    if not suspects:
        return
    if _read_public_options(templar, own, None, ()) != _read_public_options(templar, moved, _PLAYBOOKS, ()):
        yield (
            f"the collection's playbooks will not see the same keys as this call, because the list uses "
            f"{', '.join(suspects)}, and they run in another directory",
            _USE_ABSOLUTE_PATH,
        )


def _compare_facts(templar: Any, own: key_lists.Lists) -> Iterator[_Difference]:
    skipped = unknown_names.OPTIONS
    usage = _trace_public_options(own, skipped)
    facts = _name_facts(usage, own.variables)
    if not facts:
        return
    with_facts = _read_public_options(templar, own, None, skipped)
    without_facts = _read_public_options(templar, replace(own, variables=_remove_facts(own.variables)), None, skipped)
    is_indirect = "hostvars" in usage.names  # it still has the facts
    if is_indirect or with_facts != without_facts:
        yield (
            f"the collection's playbooks will not see the same keys as this call, because the list uses "
            f"{', '.join(facts)}, and they gather facts only for a certificate's names",
            _USE_INVENTORY,
        )


def _trace_public_options(lists: key_lists.Lists, skipped: Collection[str]) -> Usage:
    [line] = lists.names
    sources = [lists.variables[line], lists.roles[line].item_defaults]
    return written_values.trace(
        sources, lists.variables, lambda name: name in skipped or written_values.is_secret(name)
    )


def _read_public_options(
    templar: Any, lists: key_lists.Lists, directory: str | None, skipped: Collection[str]
) -> dict[str, object]:
    """Return the options of each item that can be evaluated, by the location of its key."""
    version = _try_version(templar, lists, directory)
    if version is None:
        return {}
    items: dict[str, object] = {}
    for location in version.items:
        try:
            items[location] = version.read_item(location, skipped)
        except OptionError:  # the caller finds that the item is missing
            continue
    return items


def _try_version(templar: Any, lists: key_lists.Lists, directory: str | None) -> Version | None:
    try:
        return Version(templar, lists, directory)
    except OptionError:
        return None


def _compare_secrets(
    templar: Any, called: Version, moved: key_lists.Lists, nightly: key_lists.Lists
) -> Iterator[_Difference]:
    listed = _try_version(templar, moved, _PLAYBOOKS)
    if listed is None:  # _compare_directories reports that
        return
    for location in filter(listed.items.__contains__, called.items):
        try:
            own, other = called.read_secrets(location), listed.read_secrets(location)
        except OptionError:  # _compare_directories reports that
            continue
        for option in sorted(own.keys() | other.keys()):
            found = _explain_secret(templar, own.get(option), called.variables, other.get(option), nightly.variables)
            if found:
                cause, remedy = found
                yield (
                    f"the collection's playbooks will not have the same {option} for {called.read_key(location)} as "
                    f"this call, because {cause}",
                    remedy,
                )


def _explain_secret(
    templar: Any, own: object, called: Mapping[str, Any], other: object, nightly: Mapping[str, Any]
) -> _Difference | None:
    """Return why the playbooks would get another value for a secret, with a remedy, or None if they get the same."""
    own_usage = written_values.trace(own, called)
    other_usage = written_values.trace(other, nightly)
    facts = _name_facts(own_usage, called)
    if facts:
        return f"it uses {', '.join(facts)}, and they gather no facts for it", _USE_INVENTORY

    if _are_same(own, other):
        for name in sorted(filter(written_values.is_searched, own_usage.names | other_usage.names)):
            if name not in _DIRECTORIES and not _are_same(called.get(name), nightly.get(name)):
                return f"they do not see this call's value of {name}", _USE_INVENTORY
        return _explain_files(templar, own, called, nightly, own_usage)

    # A loop or set_fact passes items that Ansible has already evaluated.
    is_comparable = written_values.is_literal(own) and other_usage.lookups <= HARMLESS_LOOKUPS
    if is_comparable and _yields(templar, other, nightly, own):
        return None
    return "the role does not pass it as its list has it", f"{_USE_INVENTORY}, and pass the list unchanged"


def _yields(templar: Any, secret: object, nightly: Mapping[str, Any], expected: object) -> bool:
    trial = Trial(templar, nightly, _PLAYBOOKS)
    return trial.evaluate(secret) == expected and not trial.has_failed


def _explain_files(
    templar: Any, secret: object, called: Mapping[str, Any], nightly: Mapping[str, Any], usage: Usage
) -> _Difference | None:
    """Return why a secret that is written the same for both would come from different files."""
    lookups = usage.lookups & _SEARCHING_LOOKUPS
    directories = sorted(usage.names & _DIRECTORIES.keys())
    existing = []
    if lookups and usage.lookups <= HARMLESS_LOOKUPS:
        is_withheld = withheld_secrets.find_reason(role_secrets.check(templar, secret, nightly, _PLAYBOOKS))
        own = _try_secret(templar, secret, called, None)
        differs = bool(is_withheld) or set(own.found) != set(_try_secret(templar, secret, nightly, _PLAYBOOKS).found)
        existing = sorted(filter(os.path.isfile, {*own.found, *own.password_files}))
    else:
        differs = bool(directories or lookups & usage.relative_lookups)
    if not differs:
        return None
    suspects = ", ".join([*_name_lookups(lookups), *directories])
    remedy = _USE_ABSOLUTE_PATH
    if existing:
        remedy += f": this call reads {', '.join(existing)}"
    if "password" in lookups:
        remedy += ". At any other path, the lookup password creates a new secret, which does not open the key"
    return f"it uses {suspects}, and they run in another directory", remedy


def _try_secret(templar: Any, secret: object, variables: Mapping[str, Any], directory: str | None) -> Trial:
    trial = Trial(templar, variables, directory, reads_passwords=False)
    trial.evaluate(secret)
    return trial


def _are_same(first: object, second: object) -> bool:
    """Return whether two values of one variable or option are written the same, or are encrypted in the same file."""
    return written_values.are_alike(first, second, _come_from_one_file)


def _come_from_one_file(first: object, second: object) -> bool:
    file = ansible_internals.find_source_file(first)
    return type(first) is type(second) and file is not None and file == ansible_internals.find_source_file(second)


def _list_fact_variables(variables: Mapping[str, Any]) -> set[str]:
    """Return the variables in which Ansible repeats the host's facts."""
    return {
        name
        for fact, value in variables.get(_FACTS, {}).items()
        for name in (fact, f"ansible_{fact}")
        if name in variables and written_values.are_alike(variables[name], value)
    }


def _remove_facts(variables: Mapping[str, Any]) -> dict[str, Any]:
    facts = _list_fact_variables(variables)
    return {**{name: value for name, value in variables.items() if name not in facts}, _FACTS: {}}


def _name_facts(usage: Usage, variables: Mapping[str, Any]) -> list[str]:
    names = usage.names | usage.members if "hostvars" in usage.names else usage.names
    facts = sorted(names & _list_fact_variables(variables))
    if _FACTS in names:
        facts += [f"{_FACTS}.{fact}" for fact in sorted(usage.members & variables.get(_FACTS, {}).keys())]
    return [f"the fact {fact}" for fact in facts]


def _name_lookups(lookups: Collection[str]) -> list[str]:
    return [f"the lookup {name}" for name in sorted(lookups)]
