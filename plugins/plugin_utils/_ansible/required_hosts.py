# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Checks that a playbook has the hosts that it needs, because Ansible skips a play without hosts and reports success.

A playbook for many hosts only warns if the limit leaves it no work, because a team's site.yml runs under any limit.
The hosts within --limit are taken from Ansible. The text of the limit is used only for the message and the remedy.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import InventoryMistake
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from .._state.ledger.commands import format_limit
from .._state.vault.suggestion import list_unknown
from . import host_patterns, named_hosts, variable_names
from .ansible_internals import list_matches, split_pattern

_CONTROLLER = "localhost"
_DEFAULT_PATTERN = "all:!localhost"
_ON_CONTROLLER = "localhost, where this playbook runs"
_NAME_HOST = "Name a host with -e keyops_host=NAME."
_RETIRE_GONE_HOST = "To retire a host that no longer exists, keep its name and add -e keyops_host_is_gone=true."
#: A suggested limit names at most this many hosts one by one.
_MAX_SUGGESTED_HOSTS = 20


@dataclass(frozen=True)
class Run:
    """The inventory, limit and variables that select the hosts of a playbook run.

    Attributes:
        groups: The hosts of each inventory group.
        loader: Ansible's data loader.
        limit: The value of --limit, or an empty string.
        included: The hosts within the limit, including the implicit localhost.
        active: Those of them that have not failed in an earlier play.
        keyops_hosts: The value that the keyword ``hosts`` sees, or None.
        keyops_host: The value that the keyword ``hosts`` sees, or None.
        inventory_keyops_host: The value that a task sees, which may come from the inventory.
        variables: A host has work to do only if it has all these variables.
        list_variables: Returns the names of a host's variables.
    """

    groups: Mapping[str, Sequence[str]]
    loader: Any
    limit: str
    included: Sequence[str]
    active: Sequence[str]
    keyops_hosts: object
    keyops_host: object
    inventory_keyops_host: object
    variables: Sequence[str]
    list_variables: Callable[[str], Collection[str]]


def require(runs_on: str, run: Run) -> None:
    """Raise InventoryMistake unless the hosts that a playbook needs exist and are within ``--limit``.

    Args:
        runs_on: What the playbook needs: ``controller``, ``hosts`` (those that match the user's pattern),
            ``controller_and_hosts``, ``host`` (the one that the user names), ``named_hosts`` (one or more), or
            ``former_hosts`` (the same, but they may have left the inventory).
    """
    if runs_on == "hosts":
        _check_hosts(run)
    elif runs_on == "controller":
        _require_controller(run)
        _check_controller_is_active(run)
    elif runs_on == "controller_and_hosts":
        _require_controller_and_hosts(run)
        _check_controller_is_active(run)
    elif runs_on == "host":
        _require_host(run)
    elif runs_on == "named_hosts":
        _require_named_hosts(run)
    elif runs_on == "former_hosts":
        _require_former_hosts(run)


def excludes_targets(run: Run) -> bool:
    """Return whether ``--limit`` excludes any host of ``keyops_hosts``."""
    if not run.limit:
        return False
    matches = list_matches(_read_pattern(run), run.groups, run.loader)
    return not _list_included(run).issuperset(matches)


def excludes_all_targets(run: Run) -> bool:
    """Return whether ``--limit`` excludes every host of ``keyops_hosts``."""
    if not run.limit:
        return False
    return _list_included(run).isdisjoint(list_matches(_read_pattern(run), run.groups, run.loader))


def list_targets(runs_on: str, run: Run) -> list[str]:
    """Return the hosts within ``--limit`` whose variables the playbook uses."""
    if runs_on == "hosts":
        targets = set(list_matches(_read_pattern(run), run.groups, run.loader))
    elif runs_on == "host":
        targets = {str(run.keyops_host)}
    else:
        return list(run.included)
    return [name for name in run.included if name in targets]


def _require_controller(run: Run) -> None:
    """Raise InventoryMistake if the playbook run's ``--limit`` excludes localhost."""
    if _excludes_controller(run):
        raise _build_error(run, _ON_CONTROLLER, _suggest_limit(run, [_CONTROLLER]))


def _check_controller_is_active(run: Run) -> None:
    """Warn if Ansible will skip the plays on localhost, because it has failed in an earlier play."""
    if _CONTROLLER in run.included and _CONTROLLER not in run.active:
        cause = "This playbook cannot do its work, because it runs on localhost, which has failed in an earlier play"
        messages.report(Message("controller-failed-earlier", cause))


def _require_controller_and_hosts(run: Run) -> None:
    """Raise InventoryMistake unless the playbook has a target host and ``--limit`` includes localhost.

    The user selects the target hosts with a host pattern in the variable ``keyops_hosts``.
    """
    host_patterns.require_match(_read_pattern(run), run.groups, run.loader)
    if _excludes_controller(run):
        # No other limit is suggested: the playbook fails at its end while any host has not been searched.
        raise _build_error(run, _ON_CONTROLLER, None)


def _check_hosts(run: Run) -> None:
    """Raise InventoryMistake unless ``keyops_hosts`` matches a host. Warn if ``--limit`` leaves no work.

    A host has work if it defines the playbook's input variables (``run.variables``).
    """
    pattern = _read_pattern(run)
    host_patterns.require_match(pattern, run.groups, run.loader)
    if not run.limit:
        return
    matches = list_matches(pattern, run.groups, run.loader)
    included = _list_included(run)
    remaining = [name for name in matches if name in included]
    if _find_host_with_work(run, remaining):
        return

    example = _find_host_with_work(run, matches)
    if not remaining:
        excluded = f"every host of keyops_hosts ({pattern})"
    elif example:
        excluded = f"every host that has {' and '.join(run.variables)}"
    else:
        return
    remedy = _offer_limit(_suggest_limit(run, [example or matches[0]]))
    cause = f"This playbook has no work, because the limit {run.limit} excludes {excluded}"
    messages.report(Message("limit-leaves-no-work", cause, remedy))


def _require_host(run: Run) -> None:
    """Raise InventoryMistake unless the playbook's single target host is in the inventory and within ``--limit``.

    The user names that host in the variable ``keyops_host``.
    """
    host = run.keyops_host
    if host == "":
        raise InventoryMistake("keyops_host is empty", offer(_NAME_HOST, "correct"))
    if host is None and run.inventory_keyops_host is None:
        raise InventoryMistake("keyops_host is missing", Remedy(_NAME_HOST))
    if host is None and run.inventory_keyops_host != _CONTROLLER:
        raise InventoryMistake("keyops_host cannot select a host if it is set in the inventory", Remedy(_NAME_HOST))
    name = _CONTROLLER if host is None else str(host)
    _require_in_inventory(run, [name])
    _require_within_limit(run, [name])


def _require_named_hosts(run: Run) -> None:
    """Raise InventoryMistake unless all hosts in ``keyops_host`` are in the inventory and within ``--limit``."""
    if run.keyops_host is None:
        _require_host(run)
        return
    names = _read_names(run.keyops_host, run.groups["all"])
    try:
        _require_in_inventory(run, names)
    except InventoryMistake as error:
        raise InventoryMistake(error.cause, error.remedy + f" {_RETIRE_GONE_HOST}") from None
    _require_within_limit(run, names)


def _require_former_hosts(run: Run) -> None:
    """Raise InventoryMistake if ``--limit`` excludes a host in ``keyops_host``.

    For a host that is not in the inventory, the limit must include localhost instead.
    """
    if run.keyops_host is None:
        _require_controller(run)
        return
    names = _read_names(run.keyops_host, run.groups["all"])
    needed = [name for name in names if name in run.groups["all"]]
    if needed != names and _excludes_controller(run):
        excluded = [name for name in needed if name not in run.included]
        raise _build_error(run, _ON_CONTROLLER, _suggest_limit(run, [*excluded, _CONTROLLER]))
    _require_within_limit(run, needed)


def _read_names(keyops_host: object, known: Collection[str]) -> list[str]:
    if isinstance(keyops_host, str) and keyops_host.endswith(",") and keyops_host.strip(", "):
        remedy = offer("Separate the names with commas and no spaces", "correct")
        raise InventoryMistake("keyops_host ends with a comma, so Ansible may have cut it at a space", remedy)
    names = named_hosts.parse(keyops_host, known)
    if not names:
        raise InventoryMistake("keyops_host is empty", offer(_NAME_HOST, "correct"))
    return names


def _require_in_inventory(run: Run, names: Sequence[str]) -> None:
    if unknown := list_unknown(names, run.groups["all"]):
        raise InventoryMistake(f"The inventory has no host {', '.join(unknown)}", offer(_NAME_HOST, "correct"))


def _require_within_limit(run: Run, names: Sequence[str]) -> None:
    excluded = [name for name in names if name not in run.included]
    if excluded:
        raise _build_error(run, f"{','.join(excluded)} (keyops_host)", _suggest_limit(run, excluded))


def _read_pattern(run: Run) -> str:
    """Return the Ansible host pattern with which the user selects the playbook's target hosts.

    It comes from the variable ``keyops_hosts``. A list is joined with commas, and a default applies if it is unset.
    """
    if run.keyops_hosts is None:
        return _DEFAULT_PATTERN
    if run.keyops_hosts == "":
        remedy = offer("Give a host pattern, or omit the variable to select all hosts", "correct")
        raise InventoryMistake("keyops_hosts is blank, so nothing was done", remedy + ".")
    if isinstance(run.keyops_hosts, (list, tuple)):
        return ",".join(map(str, run.keyops_hosts))
    return str(run.keyops_hosts)


def _list_included(run: Run) -> set[str]:
    """Return the hosts within ``--limit``. Ansible's implicit localhost is also included as ``localhost``."""
    included = set(run.included)
    if included.difference(run.groups["all"]):
        included.add(_CONTROLLER)
    return included


def _excludes_controller(run: Run) -> bool:
    """Check whether the limit leaves ``hosts: localhost`` empty. That name may also match 127.0.0.1 or a group."""
    if not run.limit:
        return False
    return _list_included(run).isdisjoint(list_matches(_CONTROLLER, run.groups, run.loader))


def _find_host_with_work(run: Run, names: Iterable[str]) -> str | None:
    """Return the first of these hosts that defines all the playbook's input variables (``run.variables``), or None."""
    for name in names:
        if variable_names.has_all(run.variables, run.list_variables(name)):
            return name
    return None


def _suggest_limit(run: Run, missing: Sequence[str]) -> str | None:
    """Return the run's option ``--limit`` extended by the hosts ``missing``, or None if it would be too long."""
    parts = split_pattern(run.limit)
    # Ansible applies exclusions and intersections last, so they could remove the added host. A file may contain them.
    if not any(part.startswith(("!", "&", "@")) for part in parts):
        return format_limit(missing, parts)
    if len(run.included) <= _MAX_SUGGESTED_HOSTS:
        return format_limit([*run.included, *missing])
    return None


def _build_error(run: Run, excluded: str, suggestion: str | None) -> InventoryMistake:
    """Return the error that ``--limit`` omits the hosts described by ``excluded``; ``suggestion`` is a better limit."""
    return InventoryMistake(
        f"Nothing was done, because the limit {run.limit} excludes {excluded}", _offer_limit(suggestion)
    )


def _offer_limit(suggestion: str | None) -> Remedy:
    """Return the remedy for a limit that is too narrow."""
    remedy = "Run the playbook without --limit"
    if suggestion:
        remedy += f", or with {suggestion}"
    return offer(remedy, "correct")
