# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List all CAs of the inventory: the issuers of the kind ``authority``, and the items with ``purpose: ca``.

The inventory is searched once per play. A CA's secrets are evaluated only by the task that asks that CA.
Only the job for people may have the variables of ``keyops_people_keys``, so an entry that lacks them is only reported.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import canonical
from ...module_utils._base.locations.location import KeyLocation
from .._items import key_schema, typed
from .._items.declarations import Declaration
from . import controller_paths, named_hosts, run_logins, run_notes, unreadable_lists
from .ansible_internals import iterate_host_variables
from .declared_cas import DeclaredCas, build_address, expand_settings
from .variable_scope import VariableScope

_KEYS = "keyops_keys"
_PEOPLE_KEYS = "keyops_people_keys"
_PUBLIC_SETTINGS = ("host", "key", "certificate", "records", "crl_days", "offline")
#: By the option of revoked_certificates, the option of an item that may have the same secret.
_SECRETS = {"key": "key", "key_passphrase": "passphrase", "key_pin": "pin"}


@dataclass(frozen=True)
class InventoryCa:
    """A CA without its secrets.

    Attributes:
        name: The host and key that identify it. A CA on the controller has the name of its item, if there is one.
        host: The host to ask; empty for the controller.
        certificates: The paths under which the inventory names its certificate.
        options: Its public options for revoked_certificates.
        declared_by, position: The host and the index of the item with its secrets; None for ``keyops_issuer``.
        is_issuer: Whether the secrets are in an issuer, and not in the item itself.
        item_host: The host that has its item, if any.
        parent: The name of its item's issuer, if that is a CA. A self-signed item is its own parent.
        variable: The list to which ``position`` refers.
        fallback: If both kinds of list declare it, the fields of the declaration whose secrets are tried second.
        crl_targets: The distinct pairs of ``crl_url`` and ``crl_directory`` that its issuers have, unvalidated.
    """

    name: str
    host: str
    certificates: list[str]
    options: dict[str, Any]
    declared_by: str
    position: int | None
    is_issuer: bool
    item_host: str | None = None
    parent: str | None = None
    variable: str = _KEYS
    fallback: dict[str, Any] | None = None
    crl_targets: list[dict[str, object]] = field(default_factory=list)

    @property
    def is_only_for_people(self) -> bool:
        """Whether only entries of ``keyops_people_keys`` declare it."""
        return self.variable == _PEOPLE_KEYS and self.fallback is None

    @property
    def certificate(self) -> str:
        """The path of its certificate on the host to ask."""
        return str(self.options["certificate"])

    def describe(self) -> str:
        """Return the CA's location for a message."""
        return f"the CA {self.certificate} on {self.host or 'the controller'}"


class CaInventory:
    """The CAs that all hosts declare."""

    def __init__(self, templar: Any, variables: Mapping[str, Any], is_local: bool) -> None:
        """Prepare to read the inventory of the task that has these variables."""
        self._templar = templar
        self._variables = variables
        self._items = DeclaredCas(templar, variables, is_local, lockstep=True)
        #: Why ``list_all`` has skipped entries for people.
        self.skipped: list[str] = []

    def list_all(self, scope: str) -> list[InventoryCa]:
        """Return the CAs. The first worker searches for all that give the same ``scope``.

        Raises:
            OptionError: A host's CAs cannot be evaluated, so the list would be incomplete.
        """
        topic = f"all CAs {scope}"
        with run_logins.get_memory().locked(canonical.hash_bytes(topic.encode())):
            noted = run_notes.read(topic)
            if noted:
                listed, self.skipped = json.loads(noted.pop())
                return [InventoryCa(**members) for members in listed]
            cas = self._search()
            run_notes.add(topic, json.dumps([[asdict(ca) for ca in cas], self.skipped]))
        return cas

    def read_secrets(self, ca: InventoryCa) -> dict[str, object]:
        """Return the options of revoked_certificates that open a CA's key, or raise OptionError."""
        try:
            return self._read_declared_secrets(ca)
        except OptionError:
            if ca.fallback is None:
                raise
            return self._read_declared_secrets(InventoryCa(**ca.fallback))

    def _read_declared_secrets(self, ca: InventoryCa) -> dict[str, object]:
        scope = self._open_scope(ca.declared_by)
        item = {} if ca.position is None else _read_items(scope, ca.variable)[ca.position]
        if ca.is_issuer:
            return _evaluate(scope, _read_authority(scope, item), tuple(_SECRETS))
        return scope.evaluate({option: item[name] for option, name in _SECRETS.items() if name in item}, "keyops_keys")

    def _search(self) -> list[InventoryCa]:
        found: dict[str, InventoryCa] = {}
        of_people: dict[str, InventoryCa] = {}
        hosts = [*self._variables["groups"]["all"], self._variables["inventory_hostname"]]
        for host in dict.fromkeys(hosts):
            try:
                scope = self._open_scope(str(host))
                for ca in self._read_host(scope, str(host)):
                    found[ca.name] = _merge(found[ca.name], ca) if ca.name in found else ca
            except OptionError as error:
                raise OptionError(
                    f"ca_file and crl_file need the CAs that {host} declares: {error.cause}", error.remedy
                ) from None
            for ca in self._read_people_issuers(scope, str(host)):
                of_people[ca.name] = _merge(of_people[ca.name], ca) if ca.name in of_people else ca
        for name, ca in of_people.items():
            found[name] = _merge_people_issuer(found[name], ca) if name in found else ca
        cas = list(found.values())
        return [_inherit_records(ca, cas) for ca in cas]

    def _read_people_issuers(self, scope: VariableScope, host: str) -> Iterator[InventoryCa]:
        entries = []
        with self._skip_on_error(host):
            entries = _read_items(scope, _PEOPLE_KEYS)
        for position, entry in enumerate(entries):
            with self._skip_on_error(host):
                issuer = self._read_issuer(scope, host, position, entry) if "issuer" in entry else None
                if issuer:
                    yield replace(issuer, variable=_PEOPLE_KEYS)

    @contextlib.contextmanager
    def _skip_on_error(self, host: str) -> Iterator[None]:
        try:
            yield
        except OptionError as error:
            # All hosts may inherit the same entries.
            if not any(reason.endswith(str(error)) for reason in self.skipped):
                self.skipped.append(f"an issuer in {_PEOPLE_KEYS} of {host}: {error}")

    def _read_host(self, scope: VariableScope, host: str) -> Iterator[InventoryCa]:
        default = self._read_issuer(scope, host, None, {})
        if default:
            yield default
        for position, item in enumerate(_read_items(scope, _KEYS)):
            if not key_schema.is_present(scope.expand(item.get("state"), "keyops_keys")):
                continue
            issuer = self._read_issuer(scope, host, position, item) if "issuer" in item else default
            if issuer:
                yield issuer
            purpose = scope.expand(item.get("purpose"), "keyops_keys")
            purposes = purpose if isinstance(purpose, list) else [purpose]
            if [str(name).lower() for name in purposes] == ["ca"]:
                yield self._read_item(scope, host, position, item, issuer)

    def _read_item(
        self, scope: VariableScope, host: str, position: int, item: Mapping[str, object], issuer: InventoryCa | None
    ) -> InventoryCa:
        declared = Declaration(_evaluate(scope, item, ("key", "purpose", "names", "subject", "certificate", "request")))
        declared.require_parsed()
        name = f"{host}:{declared.location.identity}"
        certificate = str(declared.choose_certificate_path())
        found = self._items.find(build_address(host, declared.key))
        parent = issuer.name if issuer else None
        if found and found.is_root:
            parent = name
        options = {"key": _remove_pin(declared.key), "certificate": certificate}
        target = "" if named_hosts.is_controller(host) else host
        return InventoryCa(name, target, [certificate], options, host, position, False, host, parent)

    def _read_issuer(
        self, scope: VariableScope, host: str, position: int | None, item: Mapping[str, object]
    ) -> InventoryCa | None:
        written = _read_authority(scope, item)
        settings = _evaluate(scope, written, _PUBLIC_SETTINGS)
        if not (settings.get("key") and settings.get("certificate")):  # the host's own tasks report a missing one
            return None
        address = build_address(settings.pop("host", None), settings["key"])
        options: dict[str, Any] = {name: str(value) for name, value in settings.items() if value is not None}
        options["key"] = _remove_pin(options["key"])
        options["offline"] = typed.is_true(settings.get("offline"))

        owner = address.host
        if owner is None:
            declared = self._items.find(address)
            owner = declared.host if declared else ""
            playbook_dir = str(self._variables.get("playbook_dir", ""))
            for name in options.keys() & {"certificate", "records"}:
                options[name] = controller_paths.resolve_near_playbook(options[name], playbook_dir)
        name = f"{owner}:{address.key}"
        ca = InventoryCa(name, address.host or "", [options["certificate"]], options, host, position, True)
        return replace(ca, crl_targets=_read_crl_targets(scope, written))

    def _open_scope(self, host: str) -> VariableScope:
        variables = self._variables
        if host != variables["inventory_hostname"]:
            _name, variables, _own = next(iterate_host_variables([host], variables))
        refuse_facts(variables, (_KEYS, _PEOPLE_KEYS, "keyops_issuer"))
        return unreadable_lists.open_scope_with_all_cas(self._templar, variables)


def refuse_facts(variables: Mapping[str, Any], names: tuple[str, ...]) -> None:
    """Raise OptionError if a host has reported one of these variables as a fact, which overrides the inventory."""
    for name in names:
        if name in variables.get("ansible_facts", {}):
            raise OptionError(
                f"{name}: it is among the host's facts, which must not decide whom a member trusts. Find out why, "
                "clear the facts, and set it in the inventory"
            )


def _merge(first: InventoryCa, second: InventoryCa) -> InventoryCa:
    """Combine two declarations of one CA. An issuer has its settings, and an item its parent."""
    main, other = (first, second) if first.is_issuer else (second, first)
    options = {**other.options, **main.options}
    options["offline"] = bool(first.options.get("offline") or second.options.get("offline"))
    return replace(
        main,
        options=options,
        certificates=sorted({*first.certificates, *second.certificates}),
        item_host=first.item_host or second.item_host,
        parent=first.parent or second.parent,
        crl_targets=[*first.crl_targets, *(target for target in second.crl_targets if target not in first.crl_targets)],
    )


def _merge_people_issuer(ca: InventoryCa, of_people: InventoryCa) -> InventoryCa:
    """Combine a CA with its declaration for people. A job may have the secrets of only one of the two."""
    return replace(_merge(ca, of_people), fallback=asdict(of_people if ca.is_issuer else ca))


def _inherit_records(ca: InventoryCa, cas: list[InventoryCa]) -> InventoryCa:
    """Give a CA that no issuer names the option ``records`` of the issuers on its host, if they agree."""
    neighbours = [other for other in cas if other.is_issuer and ca.item_host in (other.host, other.item_host)]
    directories = {other.options.get("records") for other in neighbours}
    if ca.is_issuer or len(directories) != 1:
        return ca
    return replace(ca, options={**ca.options, "records": directories.pop()})


def _read_items(scope: VariableScope, variable: str) -> list[Mapping[str, object]]:
    items = scope.read_list(variable)
    return [item for item in items if isinstance(item, Mapping)] if isinstance(items, list) else []


def _read_authority(scope: VariableScope, item: Mapping[str, object]) -> Mapping[str, object]:
    """Return the unevaluated settings of an item's issuer, or none if it is of another kind."""
    issuer = scope.expand(item["issuer"], "issuer") if "issuer" in item else scope.read("keyops_issuer")
    return expand_settings(scope, issuer) or {}


def _read_crl_targets(scope: VariableScope, written: Mapping[str, object]) -> list[dict[str, object]]:
    """Return where an issuer publishes its CRLs, if it does."""
    try:
        target = _evaluate(scope, written, ("crl_url", "crl_directory"))
    except OptionError:  # the tasks of the issuer's own host report it
        return []
    return [target] if target.get("crl_url") else []


def _evaluate(scope: VariableScope, written: Mapping[str, object], names: tuple[str, ...]) -> dict[str, object]:
    return scope.evaluate({name: written[name] for name in names if name in written}, "a CA's options")


def _remove_pin(key: str) -> str:
    return key if KeyLocation.parse(key).file else key.partition("?")[0]
