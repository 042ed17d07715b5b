# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Separate the items of ``keyops_keys`` that have a mistake, so that a mistake stops only its item.

An item has a mistake if a role cannot convert it into the options that it needs. The role continues with the other
items, and fails for this one.

- Nothing changes the key of such an item. It still counts as declared and in use, so a search gets its readable part.
- While an item has a mistake, a key without an item may still be declared. Nothing may conclude otherwise.
- While the key of an item is unknown, no pattern is used: it might match that key, and archive a signing key.
"""

from __future__ import annotations

import collections
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import KeyReferenceError, OptionError
from ....module_utils._base.locations import uri
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.masking import quote_location
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.failures import Failure
from ..._ansible.variable_names import ITEM_FAILURE, KEYS
from ..._certificates import issuers
from ..._items import refused_items
from ..._items.declarations import Declaration
from . import declared_keys, module_items
from .declared_keys import ModuleItem

#: The modules that only look at keys. They also get the readable part of an item with a mistake.
_INSPECTING_MODULES = ("private_key_info", "lost_key_info")
#: The options that are valid only together, and that say which keys a pattern stands for.
_PATTERN_OPTIONS = ("key", "match", "usage")
#: The options with which a module finds and opens a key. Each may depend on those before it.
_READING_OPTIONS = (
    *("state", "usage", "format", "passphrase", "pin", "key_owner"),
    *("certificate", "certificates", "chain", "fullchain", "rotation_dir"),
)


@dataclass(frozen=True, repr=False)
class Separated[T]:
    """A list of items, separated by whether they can be used.

    Attributes:
        converted: What the conversion has made of the usable items.
        errors: By key reference, why an item cannot be used. The items whose keys are unknown share the name
            ``keyops_keys``.
    """

    usable: Sequence[Declaration]
    converted: T
    mistaken: Sequence[Declaration]
    errors: Mapping[str, ErrorRow]


def separate[T](
    declared: Sequence[Declaration], convert: Callable[[Sequence[Declaration]], T], default_issuer: object = None
) -> Separated[T]:
    """Convert the items without a mistake. ``convert`` raises OptionError for a list that has any other.

    Raises:
        OptionError: The mistake is in no item, as with a ``keyops_issuer`` of the wrong type.
    """
    issuers.check_default(default_issuer)

    def convert_and_check(items: Sequence[Declaration]) -> T:
        converted = convert(items)
        for item in items:
            _check_location(item)
        return converted

    try:
        return Separated(declared, convert_and_check(declared), [], {})
    except OptionError:
        errors = _find_errors(declared, convert_and_check)
    usable = [item for item in declared if _name(item) not in errors]
    mistaken = [item for item in declared if _name(item) in errors]
    return Separated(usable, convert(usable), mistaken, errors)


def require_distinct(items: Sequence[Mapping[str, Any]]) -> None:
    """Raise OptionError if two of a module's items are for the same key. Patterns may share their directory."""
    keys = [item["key"] for item in items if item.get("match") is None]
    if len(set(keys)) != len(keys):
        raise OptionError("keyops_keys: two items name the same key", offer("name it once", "correct"))


def _check_location(item: Declaration) -> None:
    """Raise KeyReferenceError for a location for which a host would refuse the whole list."""
    if item.location.file is None:
        uri.parse(item.key)
    elif not item.key.startswith("/"):
        raise KeyReferenceError(f"key: {quote_location(item.key)} is not an absolute path; begin it with /")


def _check_for_archiving(items: Sequence[ModuleItem]) -> None:
    require_distinct(items)
    for item in items:
        if reasons := refused_items.explain_for_archiving(item):
            raise OptionError(reasons)
        if item.get("pin") is not None and KeyLocation.of_item(item).file:
            raise OptionError("pin: a key file has a passphrase, not a PIN: give passphrase")


def _find_errors(
    declared: Sequence[Declaration], convert: Callable[[Sequence[Declaration]], object]
) -> dict[str, ErrorRow]:
    """Try each item alone, and then the items of each key together."""
    items_by_name = collections.defaultdict(list)
    for item in declared:
        items_by_name[_name(item)].append(item)

    errors = {}
    for name, items in items_by_name.items():
        found = [error for item in items if (error := _try(convert, [item]))]
        if not found and len(items) > 1 and (conflict := _try(convert, items)):
            found = [conflict]
        if found:
            errors[name] = _build_row(name, found)
    if KEYS in errors:
        cause = "an item with match is skipped while the key of another item is unknown"
        skipped = OptionError(cause, offer("Correct that item", "correct")).build_row()
        for item in declared:
            if item.pattern and not item.is_unmanaged:
                errors.setdefault(_name(item), skipped)
    return errors


def _try(convert: Callable[[Sequence[Declaration]], object], items: Sequence[Declaration]) -> OptionError | None:
    try:
        with messages.collect():  # the conversion of all usable items reports the advice
            convert(items)
    except OptionError as error:
        return error
    return None


def _name(item: Declaration) -> str:
    return item.key if item.has_location else KEYS


def _build_row(name: str, errors: Sequence[OptionError]) -> ErrorRow:
    """Return one error for these. Its message does not begin with the name, which each report adds."""
    texts = dict.fromkeys(str(error).removeprefix(f"{KEYS}: ").removeprefix(f"{name}: ") for error in errors)
    steps = remedies.list_steps(error.remedy for error in errors)
    row = OptionError("; ".join(texts), Remedy(steps=tuple(steps))).build_row()
    return {**row, "class": type(errors[0]).__name__}


def select_for_role(declared: Sequence[Declaration], module: str, issuer: object, notifies: bool) -> list[ModuleItem]:
    """Return what ``declared_keys.select`` does for the usable items, and an item with ``_failure`` for each mistake.

    A role's task passes the result to its module, whose action takes the failures out (lifecycle_action.py).
    """

    def convert(some: Sequence[Declaration]) -> list[ModuleItem]:
        items = declared_keys.select(some, module, issuer, notifies)
        if module == "key_archive":
            _check_for_archiving(items)
        module_items.check(module, items)
        return items

    separated = separate(declared, convert, issuer)
    selected = separated.converted
    if module in _INSPECTING_MODULES:
        for item in separated.mistaken:
            selected += _convert_readable_part(item, convert)
    for name, error in separated.errors.items():
        selected.append({"key": name, ITEM_FAILURE: Failure.of_keys({name: error}).dump()})
    return selected


def _convert_readable_part(
    item: Declaration, convert: Callable[[Sequence[Declaration]], list[ModuleItem]]
) -> list[ModuleItem]:
    """Convert an item without its mistakes; return nothing if it does not show which keys it stands for."""
    options: Mapping[str, Any] = item.options
    readable = {name: options[name] for name in (_PATTERN_OPTIONS if item.pattern else ("key",)) if name in options}
    if not item.has_location or separate([Declaration(readable)], convert).errors:
        return []
    for name in _READING_OPTIONS:
        if name in options and not _try(convert, [Declaration({**readable, name: options[name]})]):
            readable[name] = options[name]
    return convert([Declaration(readable)])
