# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An item of ``keyops_keys`` as a typed, frozen value. No other file expands an item or normalizes its spelling.

- An action or filter creates one ``Declaration`` for each item, and passes that on.
- An item is parsed at most once, on first use. Reading a filter's input evaluates it, so the secrets
  of an item that a filter skips, and those within an ``issuer``, need not be available.
- An invalid item has a ``mistake``, and can still be read: it must not stop an audit, or another host's task.
  declared_keys.py refuses it before any module receives it, and mistaken_items.py lets the other items continue.
- The repr has no values, because even ``key`` may contain a PIN.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from types import MappingProxyType
from typing import Any, cast

from ...module_utils._base import option_specs
from ...module_utils._base.algorithms import NONSIGNING
from ...module_utils._base.errors import OptionError
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.masking import has_pasted_secret
from ...module_utils._base.remedies import offer
from ...module_utils._pki.keys.key_patterns import KeyPattern
from ...module_utils._pki.usage.usages import EXTENDED_KEY_USAGES
from . import key_schema, short_form, typed, unknown_names
from .key_schema import DeclaredKey

#: The remedy for a variable that names a role in place of a list.
TWO_WAYS = offer(
    "Either remove that variable, let the role pass its own list to keyops.lifecycle.apply, and schedule your play. "
    "Or move the role's items into the inventory, as keyops_keys__NAME, and let the role pass that list to "
    "keyops.lifecycle.apply",
    "correct",
)
#: The members that show which keys an item stands for, and whether they are archived. None is secret.
SELECTING_OPTIONS = ("key", "usage", "purpose", "algorithm", "state", "match")
#: The member that says why an item cannot be read. An item without others stands for lists that cannot be joined.
MISTAKE = "_mistake"

#: The extended key usages of TLS, by name and as OIDs.
_TLS_USAGES = ("serverAuth", "clientAuth", EXTENDED_KEY_USAGES["serverAuth"], EXTENDED_KEY_USAGES["clientAuth"])

#: The options that decide which modules receive an item.
_SELECTING_OPTIONS = {
    "usage": {"type": "str", "choices": option_specs.USAGES},
    "algorithm": {"type": "str", "choices": option_specs.ALGORITHMS},
    "state": {"type": "str", "choices": key_schema.STATES, "default": "present"},
    "archive": option_specs.KEY_ON_TOKEN["archive"],
}
#: The other options that the controller's rules compare. The modules that receive them report an invalid value.
_COMPARED_OPTIONS = {
    "format": option_specs.ARCHIVED_KEYS["keys"]["options"]["format"],
    **{name: option_specs.NEW_KEYS["keys"]["options"][name] for name in ("lost", "mode", "regenerate")},
}


@dataclass(frozen=True, repr=False)
class _Parsed:
    options: Mapping[str, Any]
    mistake: str | None = None


@dataclass(frozen=True, repr=False)
class Declaration:
    """One item. It is false if it has no options, which stands for a key that is not declared.

    Attributes:
        written: The item as it was given.
    """

    written: Mapping[str, Any]
    #: The result of parsing, if it follows from another declaration.
    _derived: _Parsed | None = None

    def __repr__(self) -> str:
        names = [name for name in key_schema.OPTIONS if name in self.written]
        return f"<Declaration with {', '.join(names) or 'no options'}>"

    def __bool__(self) -> bool:
        return bool(self.written)

    @cached_property
    def _parsed(self) -> _Parsed:
        return self._derived or _parse(self.written)

    @property
    def options(self) -> DeclaredKey:
        """A read-only view of the long form, in which the options that rules compare have their canonical spelling."""
        return cast(DeclaredKey, MappingProxyType(self._parsed.options))

    @property
    def mistake(self) -> str | None:
        """Why the item could not be normalized or expanded, or None."""
        return self._parsed.mistake

    @property
    def has_key(self) -> bool:
        """Whether the item has the option ``key``."""
        return "key" in self.written

    @property
    def has_location(self) -> bool:
        """Whether ``key`` is a text that may be the place of a key, and that a result may show."""
        key = self.written.get("key")
        return bool(key) and not isinstance(key, (int, float, list, Mapping)) and not has_pasted_secret(str(key))

    @property
    def key(self) -> str:
        """The key reference, as messages show it."""
        return str(self.written.get("key"))

    @property
    def location(self) -> KeyLocation:
        """The parsed key reference."""
        return KeyLocation.parse(self.key)

    @property
    def pattern(self) -> KeyPattern | None:
        """The files that an item with ``match`` selects. Its ``key`` is then their directory."""
        return KeyPattern.of_item(self.written)

    @property
    def coverage(self) -> str | KeyPattern:
        """The item's pattern if it has one, and otherwise its key reference."""
        return self.pattern or self.key

    @property
    def usage(self) -> str | None:
        """The usage that the item or its purpose states."""
        return self.options.get("usage")

    @property
    def algorithm(self) -> str | None:
        """The algorithm, or None if an existing key may have any."""
        return self.options.get("algorithm")

    @property
    def has_purpose(self) -> bool:
        """Whether the item has the option ``purpose``."""
        return bool(self.options.get("purpose"))

    @property
    def is_present(self) -> bool:
        """Whether the key is to exist. With an invalid ``state``, it is neither present nor absent."""
        return self.options.get("state", "present") == "present"

    @property
    def is_absent(self) -> bool:
        """Whether the key is to be removed."""
        return str(self.options.get("state")).lower() == "absent"

    @property
    def is_unmanaged(self) -> bool:
        """Whether the key is left as it is. No module receives such an item; a run only records it in the vault."""
        return str(self.options.get("state")).lower() == "unmanaged"

    @property
    def declines_archive(self) -> bool:
        """Whether the item turns archiving off."""
        return self.options.get("archive") in (False, "never")

    @property
    def allows_memory(self) -> bool:
        """Whether the item turns ``through_memory`` on."""
        return typed.is_true(self.options.get("through_memory"))

    @property
    def is_archived(self) -> bool:
        """Whether the key is to be archived: a nonsigning key that is present, unless the item declines that."""
        return self.usage in NONSIGNING and self.is_present and not self.declines_archive

    @property
    def has_old_passphrase(self) -> bool:
        """Whether the item asks for a change of its passphrase. An empty old one stands for an unencrypted file."""
        return "old_passphrase" in self.written and self.written["old_passphrase"] is not None

    @property
    def has_own_issuer(self) -> bool:
        """Whether the item has the option ``issuer``, so that ``keyops_issuer`` does not apply to it."""
        return "issuer" in self.options

    @property
    def has_request(self) -> bool:
        """Whether the item or its purpose asks for a CSR."""
        return "request" in self.options

    @property
    def request(self) -> Mapping[str, Any]:
        """The options of the CSR; none if ``request`` is missing or not a dictionary."""
        request = self.options.get("request")
        return MappingProxyType(request if isinstance(request, Mapping) else {})

    @property
    def former_csr_path(self) -> str | None:
        """The path from which ``rotation_dir`` moves the CSR of an item that has one, if it does."""
        return short_form.find_former_csr_path(self.options)

    @property
    def certificate(self) -> str | None:
        """The path of the certificate that the item or its purpose names."""
        path = self.options.get("certificate")
        return str(path) if path else None

    @property
    def has_unknown_names(self) -> bool:
        """Whether the certificate's names depend on facts that were not gathered."""
        return unknown_names.are_in(self.options)

    @property
    def has_services(self) -> bool:
        """Whether the item names a service that uses the key."""
        return any(self.written.get(name) for name in ("reload", "restart", "verify"))

    @property
    def is_for_tls(self) -> bool:
        """Whether the item asks for a TLS certificate, or has one for authentication that names no purpose."""
        purposes = self._list_extended_key_usages()
        if not purposes:
            return self.usage == "authentication" and (self.has_request or self.certificate is not None)
        return any(purpose in _TLS_USAGES for purpose in purposes)

    @property
    def is_unchecked(self) -> bool:
        """Whether this is a TLS key whose services are reloaded or restarted, and that has no ``verify``."""
        return self.is_for_tls and self.has_services and not self.has_verify

    @property
    def is_unverified_server(self) -> bool:
        """Whether this is a TLS server's key, and its item neither has ``verify`` nor sets it to false."""
        purposes = self._list_extended_key_usages() or ["serverAuth"]
        is_for_server = "serverAuth" in purposes or EXTENDED_KEY_USAGES["serverAuth"] in purposes
        is_end_entity = self.usage != "certificate_signing"  # a CA's purposes only limit what it issues
        return self.is_for_tls and is_for_server and is_end_entity and not (self.declines_checks or self.has_verify)

    @property
    def has_verify(self) -> bool:
        """Whether the item has a check of its service."""
        return bool(self.written.get("verify"))

    @property
    def declines_checks(self) -> bool:
        """Whether the item has ``verify: false``."""
        return self.written.get("verify") is False

    @property
    def is_searched(self) -> bool:
        """Whether the key's services are searched for the old certificate after a change."""
        return self.is_unverified_server and self.has_services

    @property
    def has_trust_files(self) -> bool:
        """Whether the key is to exist, and has ``ca_file`` or ``crl_file``."""
        return bool(self.written.get("ca_file") or self.written.get("crl_file")) and self.is_present

    def _list_extended_key_usages(self) -> list[Any]:
        """Return the CSR's extended key usages in their canonical spelling."""
        usages = self.request.get("extended_key_usage") or []
        usages = _normalize("extended_key_usage", {"type": "list", "elements": "str"}, usages)
        return list(usages) if isinstance(usages, (list, tuple)) else [usages]

    def choose_issuer(self, default: object) -> object:
        """Return the item's unvalidated option ``issuer``, or else ``default``."""
        return self.options.get("issuer", default)

    def choose_certificate_path(self) -> str:
        """Return the path of the certificate, by default next to the CSR, which must then have a path.

        Raises:
            OptionError: The default is the path of the key.
        """
        return self.certificate or short_form.derive_certificate_path(str(self.request["path"]), self.key)

    def require_parsed(self) -> None:
        """Raise OptionError if the item has a ``mistake``."""
        if self.mistake:
            raise OptionError(self.mistake)

    def derive(self, options: Mapping[str, Any]) -> Declaration:
        """Return a variant of this declaration. ``options`` are a changed copy of its own, and are not parsed."""
        return Declaration(options, _Parsed(options, self.mistake))

    def fill_names(self, names: unknown_names.Names) -> Declaration:
        """Return a new item with these names in place of the unknown ones. Parsing validates them."""
        return Declaration(unknown_names.fill(self.to_item(), names))

    def to_item(self) -> dict[str, Any]:
        """Return the long form in the user's own spelling, as filters return it."""
        spelled = {name: self.written[name] for name in _SELECTING_OPTIONS | _COMPARED_OPTIONS if name in self.written}
        if self.has_purpose:  # it has chosen the usage
            spelled.pop("usage", None)
        return {**self.options, **spelled}


#: The declaration of every key that is not in ``keyops_keys``.
UNDECLARED = Declaration({})


def read(keys: Sequence[Any]) -> list[Declaration]:
    """Return the declarations in a list like ``keyops_keys``. Raise OptionError unless it has only dictionaries."""
    require_list(keys)
    return [Declaration(item) for item in keys]


def read_leniently(keys: object) -> list[Declaration]:
    """Return the declarations in any value, for a caller that leaves it to another task to refuse all else."""
    items = keys if isinstance(keys, Sequence) else ()
    return [Declaration(item) for item in items if isinstance(item, Mapping)]


def omit_unmanaged(declared: Iterable[Declaration]) -> list[Declaration]:
    """Return the items that manage or remove a key. Any other key counts as one without an item."""
    return [item for item in declared if not item.is_unmanaged]


def may_have_request(item: Mapping[str, object]) -> bool:
    """Return whether an unevaluated item asks for a CSR."""
    return "purpose" in item or "request" in item


def names_role(keys: object) -> bool:
    """Return whether a value that should be a list of keys is a dictionary with the member ``role``."""
    return isinstance(keys, Mapping) and "role" in keys


def require_list(keys: object) -> None:
    """Raise OptionError unless the value is a list of dictionaries."""
    if names_role(keys):
        raise OptionError("a list of keys was expected, and not the name of a role", TWO_WAYS)
    if not isinstance(keys, Sequence) or isinstance(keys, str) or not all(isinstance(item, Mapping) for item in keys):
        raise OptionError("a list of keys was expected, each a dictionary of options; a host without keys has []")
    if len(keys) == 1 and list(keys[0]) == [MISTAKE]:
        raise OptionError(str(keys[0][MISTAKE]))


def _parse(written: Mapping[str, Any]) -> _Parsed:
    """Normalize and expand an item. One that cannot be expanded stays as written; the first mistake is kept."""
    mistake = None
    selectors = {name: written[name] for name in _SELECTING_OPTIONS if name in written}
    try:
        selectors, _advice = typed.read(_SELECTING_OPTIONS, selectors)
    except OptionError as error:
        mistake = str(error)

    compared = {
        name: _normalize(name, _COMPARED_OPTIONS[name], written[name]) for name in _COMPARED_OPTIONS if name in written
    }
    try:
        return _Parsed(short_form.expand({**written, **selectors, **compared}), mistake)
    except OptionError as error:
        return _Parsed(dict(written), mistake or str(error))


def _normalize(name: str, option: Mapping[str, Any], value: object) -> Any:
    """Return an option's value in its canonical spelling. An invalid one stays, for its module to refuse."""
    try:
        normalized, _advice = typed.read({name: dict(option)}, {name: value})
    except OptionError:
        return value
    return normalized[name]
