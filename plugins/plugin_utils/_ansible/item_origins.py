# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out where a call's items were declared: in the inventory, or only in a team's own playbook.

A description must be the same whichever run writes it. So an item that the inventory has is described as it is there,
even if a role has passed it on with changes.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ...module_utils._base.errors import OptionError
from .._items.declarations import Declaration
from .._state.ledger import key_managers
from . import ansible_internals, fact_names, key_lists
from .variable_names import KEYS
from .variable_scope import VariableScope

_OWN_PLAYBOOKS = Path(__file__).resolve().parents[3] / "playbooks"
_OWN_PREFIX = "keyops.lifecycle."
#: The options that show which keys an item stands for, and the others that a description needs. None is secret.
_NAMING_OPTIONS = ("key", "match", "format", "state")
_DESCRIBED_OPTIONS = (
    *("purpose", "path", "certificate", "leaf", "chain", "fullchain", "certificates_path", "rotation_dir"),
    *("ca_file", "crl_file", "reload", "restart"),
)


@dataclass(frozen=True)
class PublicItem:
    """The options of an item that a description needs.

    Attributes:
        is_complete: Whether the run could evaluate all of them. Otherwise it has only those that name the key.
    """

    declaration: Declaration
    is_complete: bool = True


@dataclass(frozen=True)
class Origin:
    """Where the items of a call may come from.

    Attributes:
        is_team_run: Whether the command names a playbook other than the collection's. If not, all are the inventory's.
        playbook: That playbook, relative to the working directory. Empty if it is elsewhere, or if there are several.
        inventory: In such a run, the host's items that the collection's playbooks would see.
        is_inventory_complete: Whether the run could read each of their keys.
    """

    is_team_run: bool = False
    playbook: str = ""
    inventory: Sequence[PublicItem] = ()
    is_inventory_complete: bool = True


def read(templar: Any, variables: Mapping[str, Any]) -> Origin:
    """Return the origin of a task's items."""
    playbooks = {os.path.abspath(name) for name in ansible_internals.list_command_playbooks() if not _is_own(name)}
    if not playbooks:
        return Origin()
    path = os.path.relpath(playbooks.pop())
    playbook = path if not playbooks and key_managers.is_project_playbook(path) else ""

    # The collection's playbooks do not read the variables next to a team's.
    inventory = ansible_internals.read_inventory_variables(variables, reads_playbook_dir=False)
    scope = VariableScope(templar, fact_names.mark(templar, inventory))
    items = [item for name in (KEYS, *key_lists.list_added(inventory)) for item in _read_list(scope, name)]
    return Origin(True, playbook, [item for item in items if item], all(items))


def read_public_items(scope: VariableScope, name: str) -> list[PublicItem]:
    """Return the items of a list whose keys can be read. No secret is evaluated."""
    return [item for item in _read_list(scope, name) if item]


def _is_own(playbook: str) -> bool:
    return playbook.startswith(_OWN_PREFIX) or _OWN_PLAYBOOKS in Path(playbook).resolve().parents


def _read_list(scope: VariableScope, name: str) -> Iterator[PublicItem | None]:
    """Yield None for a list or an item that cannot be read. The playbooks that work on it report why."""
    try:
        items = scope.read_list(name)
    except OptionError:
        items = None
    if not isinstance(items, list):
        yield None
        return
    for item in items:
        yield _read_item(scope, name, item) if isinstance(item, Mapping) else None


def _read_item(scope: VariableScope, name: str, item: Mapping[str, object]) -> PublicItem | None:
    try:
        naming = scope.evaluate(_select(item, _NAMING_OPTIONS), name)
    except OptionError:
        return None
    try:
        others = scope.evaluate(_select(item, _DESCRIBED_OPTIONS), name)
        request = scope.expand(item.get("request"), name)
        if isinstance(request, Mapping):
            others["request"] = scope.evaluate(_select(request, ("path",)), name)
    except OptionError:  # a run of archive, for example, need not have the variables of an item's services
        return PublicItem(Declaration(naming), is_complete=False)
    return PublicItem(Declaration({**naming, **others}))


def _select(options: Mapping[str, object], names: Sequence[str]) -> dict[str, object]:
    return {name: options[name] for name in names if name in options}
