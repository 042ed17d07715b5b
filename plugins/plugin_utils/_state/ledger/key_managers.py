# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer who manages a key: an item of the running playbook, a team's own play, or nobody that the vault knows.

An item or a description also stands for its key's successor, old keys and age identities, and for a pattern's matches.
The running playbook's items come first, so no description can take a key away from its item.

A description is an unsigned note. Of a command, it supplies only the playbook, and only one that the project has.
"""

from __future__ import annotations

import os
import posixpath
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation, build_rotation_base
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.keys.key_patterns import KeyPattern
from ..vault.contract import Vault
from . import commands
from .entries import item_descriptions
from .entries.item_descriptions import Description

#: What an item declares: the location of a key, or a pattern.
Coverage = str | KeyPattern

#: Stands in a command for a playbook that is unknown, or that the project does not have.
PLAYBOOK_PLACEHOLDER = "YOUR_PLAYBOOK"
_PLAYBOOK_SUFFIXES = (".yml", ".yaml")


@dataclass(frozen=True)
class Manager:
    """Who manages one key. Exactly one of ``is_item``, ``is_play`` and ``is_unknown`` is true.

    Attributes:
        declared: The location or pattern of the running playbook's item, as the caller has passed it; or None.
        description: The last stored description of its item, even if the inventory has the key now; or None.
    """

    host: str
    declared: Coverage | None = None
    description: Description | None = None

    @property
    def is_item(self) -> bool:
        """Whether the running playbook has the key's item."""
        return self.declared is not None

    @property
    def is_play(self) -> bool:
        """Whether only a team's own play has the key's item."""
        if self.is_item or self.description is None:
            return False
        return not (self.description.is_in_inventory or self.description.is_unmanaged)

    @property
    def is_unmanaged(self) -> bool:
        """Whether the key's last item had ``state: unmanaged``. Such a key is also ``is_unknown``."""
        return not self.is_item and self.description is not None and self.description.is_unmanaged

    @property
    def is_unknown(self) -> bool:
        """Whether the key's item was deleted from the inventory, or no run has described it."""
        return not self.is_item and not self.is_play

    @property
    def playbook(self) -> str:
        """The path of the team's playbook if the project has that file, and otherwise a placeholder."""
        path = self.description.playbook if self.description else ""
        return path if is_project_playbook(path) else PLAYBOOK_PLACEHOLDER

    def format_command(self, inventory: Iterable[str], **variables: str) -> str:
        """Return the shell command that runs the team's playbook on the key's host, with these extra variables."""
        options = [commands.format_variable(name, value) for name, value in variables.items()]
        return escape_controls(commands.format_own_command(inventory, self.playbook, *options, limit=[self.host]))

    def offer_play(self, inventory: Iterable[str], **variables: str) -> Remedy:
        """Return the remedy "Run COMMAND", with the result of ``format_command``."""
        return offer(f"Run {self.format_command(inventory, **variables)}", "run_play", host=self.host, **variables)


@dataclass(frozen=True)
class KeyManagers:
    """What is known about the items of one host.

    Attributes:
        declared: The locations and patterns of the running playbook's items, including the absent ones.
    """

    host: str
    declared: Collection[Coverage] = ()
    descriptions: Sequence[Description] = ()

    def find(self, location: str) -> Manager:
        """Return who manages the key at a location."""
        described = {description.coverage: description for description in self.descriptions}
        coverage = _find_coverage(location, described)
        description = None if coverage is None else described[coverage]
        return Manager(self.host, _find_coverage(location, self.declared), description)

    def list_plays(self) -> list[Manager]:
        """Return the manager of each described item that only a team's own play has."""
        managers = [self._find_described(description) for description in self.descriptions]
        return [manager for manager in managers if manager.is_play]

    def list_unlisted(self) -> list[Description]:
        """Return the descriptions of the keys that a team's own play has, or that are unmanaged."""
        managers = [self._find_described(description) for description in self.descriptions]
        unlisted = [manager for manager in managers if manager.is_play or manager.is_unmanaged]
        return [manager.description for manager in unlisted if manager.description]

    def _find_described(self, description: Description) -> Manager:
        pattern = description.pattern
        if pattern is None:
            return Manager(self.host, _find_coverage(description.key, self.declared), description)
        return Manager(self.host, pattern if pattern in self.declared else None, description)


def read(vault: Vault | None, host: str, declared: Collection[Coverage]) -> KeyManagers:
    """Return the managers of a host's keys. ``declared`` has the ``coverage`` of each of the playbook's items."""
    return read_all(vault, {host: declared})[host]


def read_all(vault: Vault | None, declared: Mapping[str, Collection[Coverage]]) -> dict[str, KeyManagers]:
    """Return the same for several hosts, by host."""
    descriptions = {} if vault is None else item_descriptions.read_all(vault, declared)
    return {host: KeyManagers(host, declared[host], descriptions.get(host, ())) for host in declared}


def read_plays(
    vault: Vault, hosts: Collection[str], list_declared: Callable[[str], Collection[Coverage] | None]
) -> dict[str, KeyManagers]:
    """Return the same as ``read_all``, for a caller that only asks which keys a team's play manages.

    Reading another host's variables is slow, so ``list_declared`` is called only for a host that such a play has
    described. For the other hosts, ``is_item`` is always false.
    """
    managers = {}
    for host, descriptions in item_descriptions.read_all(vault, hosts).items():
        has_play = any(not description.is_in_inventory for description in descriptions)
        declared = list_declared(host) if has_play else None
        managers[host] = KeyManagers(host, declared or (), descriptions)
    return managers


def read_renamed(vault: Vault, host: str, declared: Collection[Coverage], former_names: Iterable[str]) -> KeyManagers:
    """Return the same as ``read``, with the descriptions under a host's former names for its other keys."""
    names = [*sorted(set(former_names) - {host}), host]
    by_host = item_descriptions.read_all(vault, names)
    by_name = {description.name: description for name in names for description in by_host[name]}
    return KeyManagers(host, declared, list(by_name.values()))


def is_project_playbook(path: str) -> bool:
    """Return whether a relative path names a YAML file below the working directory, and cannot pass for an option."""
    if path.startswith(("/", "-", "~")) or ".." in path.split("/"):
        return False
    if not path.isprintable() or not path.endswith(_PLAYBOOK_SUFFIXES) or not os.path.isfile(path):
        return False
    return Path(path).resolve().is_relative_to(Path.cwd().resolve())


def _find_coverage(location: str, candidates: Collection[Coverage]) -> Coverage | None:
    """Return the candidate that stands for the key at a location. A key's own item comes before a pattern."""
    keys = {_normalize(candidate): candidate for candidate in candidates if isinstance(candidate, str)}
    key = _find_key(_normalize(location), keys)
    if key is not None:
        return keys[key]
    patterns = (candidate for candidate in candidates if isinstance(candidate, KeyPattern))
    return next((pattern for pattern in patterns if pattern.covers(location)), None)


def _find_key(location: str, keys: Collection[str]) -> str | None:
    """Return the key that is at a location, or whose successor or predecessor is. All are in their normal form."""
    parsed = KeyLocation.parse(location)
    in_use = parsed.without_rotation_suffix
    if parsed.file is None:
        return spellings.choose(location, keys) or spellings.choose(in_use, keys)
    if location in keys:
        return location
    if in_use in keys:
        return in_use
    if in_use == location:
        return None
    rotation_dir = posixpath.dirname(in_use)
    return next((key for key in keys if build_rotation_base(key, rotation_dir) == in_use), None)


def _normalize(location: str) -> str:
    return KeyLocation.parse(KeyLocation.parse(location).declared_key).normal_form
