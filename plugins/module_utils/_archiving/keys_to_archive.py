# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys that a task wants to archive, as they are on the host: all are read before any is judged."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyNotFound,
    KeyUnreadable,
    OptionError,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import KeyItem

#: Files that one message names.
_MOST_REPORTED = 20


def make_default_item(key: str) -> KeyItem:
    """Return an item of ``keys`` that sets only the key reference."""
    return KeyItem(
        key=key,
        passphrase=None,
        pin=None,
        usage=None,
        certificates=[],
        certificate=None,
        accept_declared_usage=False,
        place=None,
        rotation_dir=None,
    )


def read_all(items: list[KeyItem], may_miss: Iterable[str], files: KeyReader, on_tokens: Any) -> list[KeyFacts | None]:
    """The public facts of each item's key; None where there is none and that is no error.

    Args:
        may_miss: references of keys that need not be there.

    Raises:
        KeyUnreadable, WrongPassphrase: one sentence for each such file, since people have many of them.
        KeyNotFound, OptionError: for the first one.
    """
    absent = frozenset(may_miss)
    facts: list[KeyFacts | None] = []
    unread: list[KeyUnreadable] = []
    for item in items:
        try:
            facts.append(_read(item, item["key"] in absent, files, on_tokens))
        except KeyUnreadable as error:
            unread.append(error)
    if len(unread) > 1:
        kind = WrongPassphrase if all(isinstance(error, WrongPassphrase) for error in unread) else KeyUnreadable
        more = f"; and {len(unread) - _MOST_REPORTED} more" if len(unread) > _MOST_REPORTED else ""
        messages = "; ".join(str(error) for error in unread[:_MOST_REPORTED])
        raise kind(f"{len(unread)} of {len(items)} keys cannot be read: {messages}{more}")
    if unread:
        raise unread[0]
    return facts


def _read(item: KeyItem, may_miss: bool, files: KeyReader, on_tokens: Any) -> KeyFacts | None:
    """The public facts of an item's key; None where there is none and that is no error."""
    if reference.is_token(item["key"]):
        facts: KeyFacts | None = on_tokens.facts(item, may_miss)
        return facts
    if item["pin"] is not None:
        raise OptionError(f"pin: {item['key']} is a key file, which may have a passphrase: give passphrase")
    facts = files.facts(item["key"], item["passphrase"])
    if facts is not None or may_miss:
        return facts
    if reference.is_stored(item["key"]):
        raise KeyNotFound(f"{item['key']}: there is no such file; remove it from keys if it is already archived")
    raise KeyNotFound(f"{item['key']}: there is no key; generate it with private_key first")


def check_repeated(existing: list[tuple[KeyItem, KeyFacts]]) -> None:
    """Raise OptionError where two items are the same key, and cannot mean the same.

    PKCS#12 files may repeat a key: a renewed certificate comes in another one.
    """
    first: dict[str, tuple[KeyItem, KeyFacts]] = {}
    for item, facts in existing:
        other, others = first.setdefault(facts.key_id, (item, facts))
        is_copy = facts.container == others.container == "pkcs12"
        says_same = (
            item["usage"] == other["usage"]
            and item["accept_declared_usage"] == other["accept_declared_usage"]
            and item["place"] == other["place"]
        )
        if other is not item and not (is_copy and says_same):
            remedy = "give both the same usage" if is_copy else "name it once"
            raise OptionError(f"keys: {other['key']} and {item['key']} are the same key; {remedy}")
