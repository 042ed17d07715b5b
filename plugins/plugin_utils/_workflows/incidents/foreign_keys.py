# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys on a retiring host that are not only its own, and refuse a retirement on another host's machine.

The vault names a key's holders (holders.py). Unless it is banned, a key file stays if:

1. The vault knows the key only as another host's.
2. Another host may see this very file: it holds the key at the same path or, on a network share, at any path. Only a
   file on a system volume of a machine that is not that host's is known to be a separate copy.

The vault knows only the first host of a signing key without a certificate. For such a key, a host also counts in the
second rule if it declares the same path, and has registered no other key there.

An item's successor and predecessors stay with its key. Keys on tokens are left to token_removal.py.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence, Set
from dataclasses import dataclass
from functools import cached_property

from ....module_utils._base.errors import HostError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import host_retirement as protocol
from ..._lifecycle.removal.token_removal import format_hosts
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import holders, holdings, standing
from ..._state.ledger.history_index import HistoryIndex
from ..._state.ledger.holders import Holding
from ..._state.ledger.key_evidence import Archives, KeyEvidence
from ..._state.vault.contract import Vault
from . import host_keys
from .retiring_keys import KeyToRemove
from .unseen_hosts import ReadDeclared


@dataclass(frozen=True)
class Inventory:
    """The inventory's facts about the other hosts; empty by default.

    Attributes:
        may_be_same_machine: Whether a host's connection may lead to the retiring host's machine.
    """

    read_declared: ReadDeclared | None = None
    may_be_same_machine: Callable[[str], bool] = lambda _host: True


@dataclass(frozen=True)
class Retirement:
    """What a retirement can ask about other hosts.

    Attributes:
        archives: At least the keys that the retiring hosts have proven, and those that were found.
        hosts: All hosts of the inventory.
        leaving: All hosts that the run retires.
        inspect_storage: Asks the retiring host for the storage of some files.
    """

    vault: Vault
    archives: Archives
    history: HistoryIndex
    hosts: Collection[str]
    leaving: Collection[str]
    inventory: Inventory
    inspect_storage: Callable[[list[str]], protocol.StorageReply]


@dataclass(frozen=True)
class KeptFile:
    """A key file that stays for the hosts ``users``. ``is_foreign`` means that the first rule applies."""

    path: str
    key_id: str
    users: frozenset[str]
    is_foreign: bool

    def explain(self, inventory_hosts: Collection[str]) -> str:
        """Return the report's line, with the way to remove the key."""
        names = format_hosts(self.users)
        cause = f"the vault knows it only on {names}" if self.is_foreign else f"{names} may use this very file"
        line = (
            f"{escape_controls(self.path)}: the key {self.key_id[:16]}... stays, because {cause}. If the file is a "
            "separate copy, delete it, and run retire_host again"
        )
        unlisted = self.users.difference(inventory_hosts)
        if unlisted:
            line += (
                f". The inventory lacks {format_hosts(unlisted)}: retire a former name, or a host that no longer "
                "exists, with -e keyops_host_is_gone=true, and then this host again"
            )
        return line


class Ownership:
    """The holders of the keys that were found on a retiring host."""

    def __init__(self, run: Retirement, search: HostSurvey, proven: Set[str]) -> None:
        """Read nothing yet. ``proven`` has the IDs of the keys whose possession the host has proven."""
        self._run = run
        self._search = search
        self._proven = proven
        self._found = {key.key_id for key in search.keys if key.key_id}
        self._evidence = KeyEvidence(run.vault, sorted(self._found | proven), run.archives, run.history.read_movements)

    @cached_property
    def _others(self) -> Mapping[str, Mapping[str, Holding]]:
        """By key ID, its holders that stay in service."""
        return holders.find_holders(self._evidence, self._run.hosts, self._run.leaving, {})

    @cached_property
    def _own(self) -> frozenset[str]:
        """The keys that the vault knows as the retiring host's."""
        return holders.select_known(self._evidence, self._search.name).union(self._proven)

    def _is_foreign(self, key_id: str | None) -> bool:
        return key_id is not None and bool(self._others[key_id]) and key_id not in self._own

    def require_own_machine(self) -> None:
        """Raise HostError if the machine has another host's keys, and no trace of those that only this host has."""
        keys = [key for key in self._search.keys if key.is_in_file or key.is_named]
        foreign = {str(key.key_id) for key in keys if self._is_foreign(key.key_id)}
        if not foreign:
            return
        exclusive = {key_id for key_id in self._proven if not self._others[key_id]}
        traces = self._found.union(receipt.key_id for receipt in self._search.receipts)
        if not exclusive.isdisjoint(traces):
            return
        host = self._search.name
        evidence = KeyEvidence(self._run.vault, exclusive, read_movements=self._run.history.read_movements)
        current = holders.find_holders(evidence, [host], (), {})
        if not any(host in holding for holding in current.values()):
            return

        owners = format_hosts(set().union(*(self._others[key_id] for key_id in foreign)))
        correct = offer(f"Correct the address of {host} in the inventory", "correct")
        repeat = offer("set keyops_host_is_gone=true", "repeat", keyops_host_is_gone="true")
        raise HostError(
            f"{host}: the machine that answered has keys of {owners}, and none that the vault knows only on {host}. "
            "It seems to be another machine, so nothing was revoked or removed",
            correct + ". If its own machine cannot be reached, wipe that, and " + repeat,
        )

    def list_other_holders(self, key_id: str) -> tuple[str, ...]:
        """Return the hosts that stay in service and hold a key that was found, sorted."""
        return tuple(sorted(self._others[key_id]))

    def has_foreign_receipts(self) -> bool:
        """Return whether the state directory has the receipt of a key that was found, and is only another host's."""
        return any(key.receipt and self._is_foreign(key.key_id) for key in self._search.keys)

    def find_kept_files(self, keys: Sequence[KeyToRemove]) -> dict[str, KeptFile]:
        """Return, by path, those of the keys in files that stay for other hosts."""
        files = [item for item in keys if item.key.is_in_file]
        if not files:
            return {}
        banned = standing.find_banned(self._run.vault, {str(item.key.key_id) for item in files})
        files = [item for item in files if item.key.key_id not in banned]
        sharers = self._find_sharers(files)  # 2

        kept = {}
        for item in files:
            path = item.key.path
            key_id = str(item.key.key_id)
            foreign_id = key_id if self._is_foreign(key_id) else item.declared.key_id
            if foreign_id and self._is_foreign(foreign_id) and key_id not in self._own:  # 1
                kept[path] = KeptFile(path, key_id, frozenset(self._others[foreign_id]), is_foreign=True)
            elif sharers.get(path):
                kept[path] = KeptFile(path, key_id, sharers[path], is_foreign=False)
        return kept

    def _find_sharers(self, files: Sequence[KeyToRemove]) -> dict[str, frozenset[str]]:
        """Return, by path, the hosts that may see the file. The host is asked only if there are candidates."""
        at_same_path = {item.key.path: self._find_users_of_path(item) for item in files}
        at_any_path = {item.key.path: self._find_users_of_key(item) for item in files}
        paths = [path for path in at_same_path if at_same_path[path] or at_any_path[path]]
        if not paths:
            return {}

        storage = self._run.inspect_storage(paths)
        sharers = {}
        for path in paths:
            users = at_same_path[path]
            kind = storage["kinds"].get(path)
            if kind == protocol.NETWORK_SHARE:
                users = users | at_any_path[path]
            elif kind == protocol.SYSTEM_VOLUME:
                users = {host for host in users if self._may_be_this_machine(host, storage["hostname"])}
            sharers[path] = frozenset(users)
        return sharers

    def _find_users_of_key(self, item: KeyToRemove) -> set[str]:
        """Return the other hosts that may have a key, or that of its item, in any file."""
        users = set()
        for key_id in filter(None, (item.key.key_id, item.declared.key_id)):
            for host, holding in self._others[key_id].items():
                if holding.files or holding.is_unlocated:
                    users.add(host)
        return users

    def _find_users_of_path(self, item: KeyToRemove) -> set[str]:
        """Return the other hosts that have one of this host's keys at the path of a key, or of its item.

        Any of its keys counts, because a host does not learn at once that another has rotated a shared file.
        """
        users = set()
        for key_id, holding_by_host in self._others.items():
            for host, holding in holding_by_host.items():
                if holding.is_unlocated and key_id != item.key.key_id:
                    continue
                if holding.has_file(item.key.path) or (item.is_part_of_item and holding.has_file(item.declared.path)):
                    users.add(host)
        if item.is_part_of_item and item.declared.key_id:
            users |= self._find_unrecorded_users(item.declared.path, item.declared.key_id)
        return users

    def _find_unrecorded_users(self, path: str, key_id: str) -> set[str]:
        """Return the hosts that declare the path of a key whose further holders the vault cannot know."""
        is_certified = any(key_id in key_ids for key_ids in self._evidence.certified.values())
        if is_certified or key_id in self._evidence.archives:
            return set()
        declaring = host_keys.list_in_service(self._run.vault, self._declaring_hosts.get(path, ()))
        key_ids = self._run.history.list_registered(declaring)
        registered = holdings.find_registered_keys(self._run.vault, declaring, key_ids)
        return {host for host in declaring if registered[host].get(path, key_id) == key_id}

    @cached_property
    def _declaring_hosts(self) -> Mapping[str, Set[str]]:
        """By location, the other hosts of the inventory that declare a key there."""
        read_declared = self._run.inventory.read_declared
        if read_declared is None:
            return {}
        hosts: dict[str, set[str]] = {}
        for host in set(self._run.hosts).difference(self._run.leaving):
            for item in read_declared(host) or ():
                if item.has_key and not item.is_absent:
                    hosts.setdefault(item.key, set()).add(host)
        return hosts

    def _may_be_this_machine(self, host: str, hostname: str) -> bool:
        """Return whether the inventory or the machine's own name suggests that another host is this machine."""
        own_name = hostname.partition(".")[0]
        is_named_after_host = own_name == host.partition(".")[0] and own_name != self._search.name.partition(".")[0]
        return is_named_after_host or self._run.inventory.may_be_same_machine(host)
