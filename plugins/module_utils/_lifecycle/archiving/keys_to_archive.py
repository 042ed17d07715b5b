# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the keys that a task is to archive. All keys are read before any is evaluated."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from ..._base import remedies
from ..._base.errors import AlgorithmUnavailable, KeyNotFound, KeyopsError, KeyUnreadable, OptionError, WrongPassphrase
from ..._base.formats.names import join_first
from ..._base.locations.location import KeyLocation
from ..._base.model import KeyFacts
from ..._base.remedies import Remedy, offer
from ..._protocol.key_archive import KeyItem

if TYPE_CHECKING:  # the controller uses this file, and opens no store
    from .store import OpenStores

#: The maximum number of files that one message names.
_MAX_REPORTED_FILES = 20


def build_default_item(key: str) -> KeyItem:
    """Return an item of the option ``keys`` that sets only the key's path or URI."""
    return KeyItem(
        key=key,
        passphrase=None,
        format=None,
        pin=None,
        usage=None,
        certificates=[],
        certificate=None,
        accept_declared_usage=False,
        place=None,
        rotation_dir=None,
        key_owner=None,
        former_owner=None,
    )


def read_public_facts(
    items: list[KeyItem], optional_locations: Iterable[str], stores: OpenStores
) -> list[KeyFacts | None]:
    """Return each key's ID, algorithm and usage, or None for a missing key whose path or URI is optional.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase: The message names every such file, since users often have many.
        OptionError: Raised for the first such item.
    """
    optional = frozenset(optional_locations)
    facts: list[KeyFacts | None] = []
    errors: dict[str, KeyopsError] = {}
    for item in items:
        try:
            facts.append(stores.get(item).examine_key(item, item["key"] in optional))
        except (KeyUnreadable, KeyNotFound) as error:
            errors[item["key"]] = error
    if not errors:
        return facts

    missing = {key: error for key, error in errors.items() if isinstance(error, KeyNotFound)}
    failure = _join_missing(missing) if missing else _join_unreadable(list(errors.values()), len(items))
    failure.failed_keys = tuple(errors)
    raise failure


def _join_missing(errors: dict[str, KeyNotFound]) -> KeyopsError:
    first, *others = errors
    if not others:
        return errors[first]
    cause = f"{errors[first].cause}. Also missing: {join_first(others, _MAX_REPORTED_FILES)}"
    return KeyNotFound(cause, errors[first].remedy)


def _join_unreadable(errors: list[KeyopsError], total: int) -> KeyopsError:
    if len(errors) == 1:
        return errors[0]
    named = errors[:_MAX_REPORTED_FILES]
    listed = join_first([str(error) for error in errors], _MAX_REPORTED_FILES, "; ")
    message = f"{len(errors)} of {total} keys cannot be read: {listed}"
    steps = Remedy(steps=tuple(remedies.list_steps(error.remedy for error in named)))
    for error_class in (WrongPassphrase, AlgorithmUnavailable):
        if all(isinstance(error, error_class) for error in errors):
            return error_class(message, steps)
    return KeyUnreadable(message, steps)


def is_only_a_copy(container: str | None) -> bool:
    """Return whether a key in this container is a copy, which may be repeated.

    It is expected to stay only if its item declares a format (``examined_keys.mark_homes``).
    """
    return container == "pkcs12"  # a value of the result ``container``


def check_duplicates(existing: list[tuple[KeyItem, KeyFacts]]) -> None:
    """Raise OptionError if two items are the same key, unless they are PKCS#12 files with the same options.

    PKCS#12 files may repeat a key, because a renewed certificate comes in a new file.
    """
    first_by_key_id: dict[str, tuple[KeyItem, KeyFacts]] = {}
    for item, facts in existing:
        first_item, first_facts = first_by_key_id.setdefault(facts.key_id, (item, facts))
        if first_item is item:
            continue

        is_copy = is_only_a_copy(facts.container) and is_only_a_copy(first_facts.container)
        has_same_options = (
            item["usage"] == first_item["usage"]
            and item["accept_declared_usage"] == first_item["accept_declared_usage"]
            and item["place"] == first_item["place"]
        )
        if not (is_copy and has_same_options):
            if is_copy:
                remedy = offer("give both the same usage", "correct")
            elif KeyLocation.of_item(item).capabilities.holds_key_history:
                remedy = offer("delete its line from one of the files", "correct")
            else:
                remedy = offer("name it once", "remove_item", key=item["key"])
            raise OptionError(f"keys: {first_item['key']} and {item['key']} are the same key", remedy)
