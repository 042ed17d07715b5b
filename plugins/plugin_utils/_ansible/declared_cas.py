# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the items with ``purpose: ca`` that the issuer ``authority`` names, and where their hosts are in this run.

Only the CA's host is read. A CA on the controller names no host, so the inventory is searched, once per play.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ...module_utils._base.errors import FileMissing, OptionError
from ...module_utils._base.formats import canonical
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.playbook_names import choose
from ...module_utils._base.remedies import offer
from .._items import key_schema
from . import key_lists, named_hosts, run_logins, run_notes, unreadable_lists
from .ansible_internals import iterate_host_variables, read_host_variables
from .variable_scope import VariableScope

_LOCAL_CONNECTIONS = ("local", "ansible.builtin.local")


@dataclass(frozen=True)
class CaAddress:
    """A CA as an issuer names it: its host, or None for the controller, and the identity of its key's location."""

    host: str | None
    key: str


@dataclass(frozen=True)
class DeclaredCa:
    """An item with ``purpose: ca``.

    Attributes:
        host: The host that has the item.
        is_root: Its issuer is ``self_signed``.
        parent: The CA that certifies it, if its issuer is ``authority``.
    """

    host: str
    is_root: bool
    parent: CaAddress | None


def read_settings(issuer: object) -> Mapping[str, Any] | None:
    """Return the settings of the CA that an unvalidated issuer names, or None if it is of another kind."""
    settings = issuer.get("authority") if isinstance(issuer, Mapping) else None
    return settings if isinstance(settings, Mapping) else None


def expand_settings(scope: VariableScope, issuer: object) -> Mapping[str, object] | None:
    """Like ``read_settings``, for settings that may be a template. Their values stay unevaluated."""
    settings = scope.expand(issuer.get("authority"), "issuer") if isinstance(issuer, Mapping) else None
    return settings if isinstance(settings, Mapping) else None


def build_issuer(settings: Mapping[str, object]) -> dict[str, Any]:
    """Return the option ``issuer`` that names the CA with these settings."""
    return {"authority": settings}


def read_address(issuer: object) -> CaAddress | None:
    """Return the CA that an unvalidated issuer names, or None if it is of another kind."""
    settings = read_settings(issuer)
    if settings is None:
        return None
    return build_address(settings.get("host"), settings.get("key"))


def build_address(host: object, key: object) -> CaAddress:
    """Return the address of the CA with this key on a host. Without a host, it is on the controller."""
    is_on_controller = not host or named_hosts.is_controller(host)
    return CaAddress(None if is_on_controller else str(host), KeyLocation.parse(str(key)).identity)


class DeclaredCas:
    """The CA items in the hosts' ``keyops_keys``. A host's variables are read when they are first needed."""

    def __init__(self, templar: Any, variables: Mapping[str, Any], is_local: bool, lockstep: bool) -> None:
        """Prepare to read the inventory of the task that has these variables.

        Args:
            is_local: The task's connection is ``local``.
            lockstep: All hosts of the batch finish a task before any host starts the next.
        """
        self._templar = templar
        self._variables = variables
        self._own_host = str(variables.get("inventory_hostname"))
        self._hosts = variables.get("groups", {}).get("all", ())
        self._is_local = is_local
        self._lockstep = lockstep
        self._found: dict[CaAddress, DeclaredCa | None] = {}

    def find(self, address: CaAddress) -> DeclaredCa | None:
        """Return the item that declares a CA, or None."""
        if address not in self._found:
            host = address.host or self._find_host(address.key)
            self._found[address] = self._read_item(host, address.key) if host else None
        return self._found[address]

    def list_chain(self, address: CaAddress | None) -> list[DeclaredCa]:
        """Return the items of a CA and of those above it, as far as they are declared, and each only once."""
        chain: dict[CaAddress, DeclaredCa] = {}
        while address is not None and address not in chain:
            ca = self.find(address)
            if ca is None:
                break
            chain[address] = ca
            address = ca.parent
        return list(chain.values())

    def find_obstacle(self, address: CaAddress) -> FileMissing | None:
        """Return why this run cannot create a declared CA in time, with the remedy; None if it can."""
        chain = self.list_chain(address)
        if not chain:
            return None
        host = chain[0].host
        if chain[-1].parent is not None and self.find(chain[-1].parent) is not None:
            if len(chain) == 1:
                remedy = offer("To make it a root, add issuer: self_signed to that item", "correct")
                cause = f"its item on {host} has itself as its issuer, in issuer or from keyops_issuer"
                return FileMissing(cause, remedy)
            remedy = offer("Give the root's item issuer: self_signed", "correct")
            cause = f"its item on {host} has no root, because the CAs name each other as their issuers"
            return FileMissing(cause, remedy)
        if address.host is None and not self._is_controller(host):
            remedy = offer(f"Set issuer.authority.host: {host}", "correct")
            return FileMissing(f"its item is on {host}, but the issuer looks for it on the controller", remedy)

        first = offer(
            f"Run {choose('apply', 'the play that declares the CA')} for {host} first", "run", playbook="apply"
        )
        play_hosts = list(self._variables.get("ansible_play_hosts_all", ()))
        if host not in play_hosts:
            remedy = first + ", or add that host to keyops_hosts and --limit"
            return FileMissing(f"its item is on {host}, which is not in this run", remedy)
        batch = self._variables.get("ansible_play_batch") or [self._own_host]
        if host not in batch and host in play_hosts[play_hosts.index(batch[-1]) :]:
            remedy = first + ", or run it without keyops_serial"
            return FileMissing(f"its item is on {host}, which is in a later batch", remedy)
        return None

    def explain_missing(self, address: CaAddress) -> FileMissing | None:
        """Return why a CA has no certificate when it should sign, with the remedy; None if it is undeclared."""
        ca = self.find(address)
        if ca is None:
            return None
        obstacle = self.find_obstacle(address)
        if obstacle:
            return obstacle
        if not self._lockstep and ca.host != self._own_host:
            cause = f"its item is on {ca.host}, for which this strategy does not wait"
            return FileMissing(cause, offer("Run again", "repeat"))
        correct = offer("Correct the error of that item", "repeat")
        remedy = correct + ", or set issuer.authority.certificate to the path of its certificate"
        return FileMissing(f"its item on {ca.host} has not created that file", remedy)

    def may_declare_key(self, host: str, key: str) -> bool:
        """Return whether a host has an item for the key at this location, in any form.

        If plays pass the keys instead of the inventory, any of its hosts may have one.
        """
        is_own = host == self._own_host
        if not is_own and host not in self._hosts:
            return False
        visible = self._variables if is_own else read_host_variables(self._own_host, self._variables)
        if not key_lists.is_defined(visible):
            return True
        try:
            items = self._open_scope(host).read_items("keyops_keys", ("key", "state"))
        except OptionError:  # the host's own tasks report it
            return False
        return any(_declares_key(item, KeyLocation.parse(key).identity) for item in items)

    def _find_host(self, key: str) -> str | None:
        """Return a host that declares a CA with this key, preferably one that is the controller."""
        if self._is_local and self._read_item(self._own_host, key):
            return self._own_host

        # The first worker searches for all, because the cost would otherwise grow with the square of the fleet.
        topic = f"CA {self._variables.get('ansible_play_name')} {key}"
        with run_logins.get_memory().locked(_hash(topic)):
            found = run_notes.read(topic)
            if not found:
                declaring = self._search_inventory(key)
                run_notes.add(topic, declaring or "")
                return declaring
        if "" in found:
            return None
        return next((host for host in self._hosts if host in found), None)

    def _search_inventory(self, key: str) -> str | None:
        declaring = [host for host in self._hosts if self._read_item(host, key)]
        preferred = [host for host in declaring if self._is_controller(host)]
        return next(iter(preferred or declaring), None)

    def _is_controller(self, host: str) -> bool:
        """Return whether a host's files are the controller's."""
        if host == self._own_host:
            return self._is_local
        try:
            connection = self._open_scope(host).read("ansible_connection")
        except OptionError:  # the host's own tasks report it
            return False
        if connection is None:
            return named_hosts.is_controller(host) or self._is_local  # the play or the command line has set it
        return connection in _LOCAL_CONNECTIONS

    def _read_item(self, host: str, key: str) -> DeclaredCa | None:
        if host != self._own_host and host not in self._hosts:
            return None
        try:
            scope = self._open_scope(host)
            items = scope.read_items("keyops_keys", ("key", "purpose", "state"))
            positions = [position for position, item in enumerate(items) if _declares_ca(item, key)]
            if not positions:
                return None
            item = scope.read_items("keyops_keys", ("issuer",))[positions[0]]
            issuer = item["issuer"] if "issuer" in item else scope.read("keyops_issuer")
            if isinstance(issuer, Mapping):
                issuer = scope.evaluate(issuer, "keyops_issuer")
        except OptionError:  # the host's own tasks report it
            return None
        is_root = issuer == "self_signed" or (isinstance(issuer, Mapping) and "self_signed" in issuer)
        return DeclaredCa(host, is_root, read_address(issuer))

    def _open_scope(self, host: str) -> VariableScope:
        variables = self._variables
        if host != self._own_host:
            _name, variables, _own = next(iterate_host_variables([host], variables))
        return unreadable_lists.open_scope(self._templar, variables)


def _declares_ca(item: Mapping[str, object], key: str) -> bool:
    """Return whether an unvalidated item declares a CA whose key's location has this identity."""
    purpose = item.get("purpose")
    purposes = purpose if isinstance(purpose, list) else [purpose]
    return [str(name).lower() for name in purposes] == ["ca"] and _declares_key(item, key)


def _declares_key(item: Mapping[str, object], key: str) -> bool:
    """Return whether an unvalidated item declares that a key exists whose location has this identity."""
    if not key_schema.is_present(item.get("state")):
        return False
    return KeyLocation.parse(str(item.get("key"))).identity == key


def _hash(text: str) -> str:
    return canonical.hash_bytes(text.encode())
