# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the keys that a task is to archive. All keys are read before any is evaluated."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AlgorithmUnavailable,
    KeyNotFound,
    KeyUnreadable,
    OptionError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer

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
    )


def read_public_facts(
    items: list[KeyItem], optional_locations: Iterable[str], reader: KeyReader, token_keys: Any
) -> list[KeyFacts | None]:
    """Return each key's ID, algorithm and usage, or None for a missing key whose path or URI is optional.

    Raises:
        KeyUnreadable, WrongPassphrase: The message names every such file, since users often have many.
        KeyNotFound, OptionError: Raised for the first such item.
    """
    optional = frozenset(optional_locations)
    facts: list[KeyFacts | None] = []
    errors: list[KeyUnreadable] = []
    for item in items:
        try:
            facts.append(_read_key_facts(item, item["key"] in optional, reader, token_keys))
        except KeyUnreadable as error:
            errors.append(error)

    if not errors:
        return facts
    if len(errors) == 1:
        raise errors[0]

    messages = "; ".join(str(error) for error in errors[:_MAX_REPORTED_FILES])
    if len(errors) > _MAX_REPORTED_FILES:
        messages += f"; and {len(errors) - _MAX_REPORTED_FILES} more"
    message = f"{len(errors)} of {len(items)} keys cannot be read: {messages}"
    for error_class in (WrongPassphrase, AlgorithmUnavailable):
        if all(isinstance(error, error_class) for error in errors):
            raise error_class(message)
    raise KeyUnreadable(message)


def _read_key_facts(item: KeyItem, missing_ok: bool, reader: KeyReader, token_keys: Any) -> KeyFacts | None:
    """Return a key's ID, algorithm and usage; if it is missing, None with ``missing_ok``, else raise KeyNotFound."""
    if reference.is_token(item["key"]):
        facts: KeyFacts | None = token_keys.facts(item, missing_ok)
        return facts

    if item["pin"] is not None:
        raise OptionError(f"pin: {item['key']} is a key file, which may have a passphrase: give passphrase")
    facts = reader.read_facts(age_locations.get_reference(item), item["passphrase"])
    if facts is not None or missing_ok:
        return facts
    if reference.is_pkcs12(item["key"]):
        raise KeyNotFound(f"{item['key']}: there is no such file; remove it from keys if it is already archived")
    remedy = offer("generate it with private_key or the playbook provision", "run", playbook="provision")
    raise KeyNotFound(f"{item['key']}: there is no key; {remedy}")


def check_duplicates(existing: list[tuple[KeyItem, KeyFacts]]) -> None:
    """Raise OptionError if two items are the same key, unless they are PKCS#12 files with the same options.

    PKCS#12 files may repeat a key, because a renewed certificate comes in a new file.
    """
    first_by_key_id: dict[str, tuple[KeyItem, KeyFacts]] = {}
    for item, facts in existing:
        first_item, first_facts = first_by_key_id.setdefault(facts.key_id, (item, facts))
        if first_item is item:
            continue

        is_copy = facts.container == "pkcs12" and first_facts.container == "pkcs12"
        has_same_options = (
            item["usage"] == first_item["usage"]
            and item["accept_declared_usage"] == first_item["accept_declared_usage"]
            and item["place"] == first_item["place"]
        )
        if not (is_copy and has_same_options):
            if is_copy:
                remedy = offer("give both the same usage", "correct")
            elif facts.container == "age":
                remedy = offer("delete its line from one of the files", "correct")
            else:
                remedy = offer("name it once", "remove_item", key=item["key"])
            raise OptionError(f"keys: {first_item['key']} and {item['key']} are the same key; {remedy}")
