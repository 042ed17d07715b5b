# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out whether any issuer in the inventory signs with a key, which makes that a CA's key.

The inventory is searched only when a run is about to destroy a key that could sign certificates, to replace a CA's
key, or finds a CA's key or host absent, and once per play. Of an issuer, only ``host``, ``key``, ``offline`` and
``crl_url`` are evaluated.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, NamedTuple

from ansible.module_utils.parsing.convert_bool import boolean

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import canonical
from ...module_utils._base.formats.key_id_placeholder import PLACEHOLDER
from ...module_utils._base.locations.location import KeyLocation
from . import fact_names, key_lists, run_logins, run_notes, unreadable_lists
from .ansible_internals import iterate_host_variables
from .declared_cas import CaAddress, build_address, expand_settings
from .variable_scope import VariableScope


class _NamedCa(NamedTuple):
    """A CA, as one issuer declares it. ``has_fixed_url`` is whether its ``crl_url`` is the same for all its keys."""

    address: CaAddress
    is_offline: bool
    has_fixed_url: bool


class DeclaredIssuers:
    """The issuers of the kind ``authority`` in all hosts' ``keyops_issuer`` and lists of keys."""

    def __init__(self, templar: Any, variables: Mapping[str, Any]) -> None:
        """Prepare to read the inventory of the task that has these variables."""
        self._templar = templar
        self._variables = variables

    def is_issuer(self, host: str, key: str) -> bool:
        """Return whether an issuer may mean this key. The host may be the controller, or share its token."""
        return bool(self._select(host, key))

    def has_fixed_crl_url(self, host: str, key: str) -> bool:
        """Return whether an issuer that may mean this key has a ``crl_url`` without ``{key_id}``."""
        return any(ca.has_fixed_url for ca in self._select(host, key))

    def is_offline(self, host: str, key: str) -> bool:
        """Return whether an issuer declares the CA with this key offline. The host may be the controller."""
        meant = [build_address(name, key) for name in (host, None)]
        return any(ca.is_offline and ca.address in meant for ca in self._addresses)

    def is_offline_token(self, host: str, uri: str) -> bool:
        """Return whether a URI names the token of an offline CA of this host."""
        keys = [ca.key for ca, is_offline, _url in self._addresses if is_offline and ca.host in (host, None)]
        return KeyLocation.parse(uri).store_identity in {KeyLocation.parse(key).store_identity for key in keys}

    def is_offline_host(self, host: str) -> bool:
        """Return whether a host has an offline CA, and no other key, disk or person that needs it every day."""
        if host not in self._variables.get("groups", {}).get("all", ()):
            return False
        [(_name, variables, _own)] = iterate_host_variables([host], self._variables)
        try:
            scope = key_lists.open_scope(self._templar, variables)
            items = scope.read_items("keyops_keys", ("key", "purpose", "usage"))
            if scope.read_list("keyops_disks") or variables.get("keyops_people") or not all(map(_may_be_ca, items)):
                return False
        except OptionError:  # the host then fails as unreachable
            return False
        offline = {address for address, is_offline, _url in self._addresses if is_offline and address.host == host}
        return bool(offline) and offline.issuperset(build_address(host, item.get("key")) for item in items)

    def _select(self, host: str, key: str) -> list[_NamedCa]:
        location = KeyLocation.parse(key)
        may_be_shared = location.capabilities.can_be_shared_by_hosts
        with_key = [ca for ca in self._addresses if ca.address.key == location.identity]
        return [ca for ca in with_key if may_be_shared or ca.address.host in (host, None)]

    @cached_property
    def _addresses(self) -> set[_NamedCa]:
        """The CAs that the task's own variables name, and those of all hosts."""
        # The first worker searches for all, because the cost would otherwise grow with the square of the fleet.
        topic = f"issuers {run_notes.name_play(self._variables)}"
        with run_logins.get_memory().locked(canonical.hash_bytes(topic.encode())):
            noted = run_notes.read(topic)
            if noted:
                addresses = {_NamedCa(CaAddress(host, key), *flags) for host, key, *flags in json.loads(noted.pop())}
            else:
                addresses = self._search_inventory()
                run_notes.add(
                    topic, json.dumps([(ca.host, ca.key, offline, fixed) for ca, offline, fixed in addresses])
                )
        return addresses.union(self._read(self._variables))

    def _search_inventory(self) -> set[_NamedCa]:
        hosts = self._variables.get("groups", {}).get("all", ())
        addresses: set[_NamedCa] = set()
        for _name, variables, _own in iterate_host_variables(hosts, self._variables):
            addresses.update(self._read(variables))
        return addresses

    def _read(self, variables: Mapping[str, Any]) -> Iterator[_NamedCa]:
        """Yield the CAs that one host names. Its own tasks report what cannot be evaluated."""
        try:
            scope = unreadable_lists.open_scope(self._templar, variables)
        except OptionError:
            scope = VariableScope(self._templar, fact_names.mark(self._templar, variables))
        issuers = [variables.get("keyops_issuer")]
        for name in ("keyops_keys", "keyops_people_keys"):
            try:
                items = scope.read_list(name)
            except OptionError:
                continue
            if isinstance(items, list):
                issuers += [item.get("issuer") for item in items if isinstance(item, Mapping)]

        for issuer in filter(None, issuers):
            try:
                address = _read_address(scope, issuer)
            except OptionError:
                continue
            if address:
                yield address


def _read_address(scope: VariableScope, written: object) -> _NamedCa | None:
    """Return the CA that an unevaluated issuer names, or None if it is of another kind."""
    issuer = scope.expand(written, "issuer")
    settings = expand_settings(scope, issuer)
    if settings is None:
        return None
    address = build_address(scope.expand(settings.get("host"), "issuer"), scope.expand(settings.get("key"), "issuer"))
    is_offline = boolean(str(scope.expand(settings.get("offline"), "issuer")), strict=False)
    try:
        url = scope.expand(settings.get("crl_url"), "issuer")
    except OptionError:  # the key is a CA's all the same
        url = None
    return _NamedCa(address, is_offline, isinstance(url, str) and "://" in url and PLACEHOLDER not in url)


def _may_be_ca(item: Mapping[str, object]) -> bool:
    return item.get("purpose") in ("ca", ["ca"]) or item.get("usage") == "certificate_signing"
