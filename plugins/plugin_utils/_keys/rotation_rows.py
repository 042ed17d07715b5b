# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host says of its keys and their rotation, before any of it is used: a row per key, in the task's order."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    KeyItem,
    LookReply,
    LookRow,
    Row,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply, checked_form

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.successor_certificates import Verdict

#: Members that are always there, and their types; and those that are a text or None.
_LOOKED = {"key": str, "next": str, "state": str, "begun": bool, "needs_archive": bool, "foreign": bool, "old": list}
_LOOKED_TEXTS = (
    *("key_id", "algorithm", "usage", "archived", "modified", "not_before", "not_after"),
    *("old_key_id", "next_key_id", "next_archived", "problem", "issuer_id", "leaf"),
)
_OLD = {"key": str, "key_id": str, "modified": str, "signs": bool}
_OLD_TEXTS = ("archived", "replaced")
_SWITCHED = {"key": str, "state": str, "changed": bool}
_SWITCHED_TEXTS = ("key_id", "old_key_id", "old", "certificate", "problem")
#: What a key in this state has.
_HAS = {
    "missing": (),
    "current": ("key_id", "modified"),
    "waiting": ("next_key_id",),
    "ready": ("next_key_id",),
    "switched": ("key_id", "old_key_id"),
}
_DIGESTS = ("key_id", "next_key_id", "old_key_id", "archived", "next_archived")
_TIMES = ("modified", "not_before", "not_after", "replaced")

_RowT = TypeVar("_RowT", LookRow, Row)


class CheckedRow(LookRow, total=False):
    """A validated row of the step ``look``; a successor with a certificate has a verdict."""

    verdict: Verdict


def check_looked(items: Sequence[KeyItem], policy: object, reply: HostReply[LookReply, LookRow]) -> list[CheckedRow]:
    """The rows of the step ``look``. A successor with a certificate gets a ``verdict``, and waits if it is invalid.

    Raises:
        FormatError: they have another form.
    """
    rows = _check_rows(items, reply, _check_looked)
    return [_add_verdict(policy, reply, item, row) for item, row in zip(items, rows)]


def _add_verdict(policy: object, reply: HostReply[LookReply, LookRow], item: KeyItem, row: LookRow) -> CheckedRow:
    if row["state"] != "ready" or not item["certificate"]:
        return {**row}
    # Not at the top: most runs have no successor.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import successor_certificates

    verdict = successor_certificates.validate(policy, reply, item, row)
    return {**row, "state": "waiting" if verdict.problem else "ready", "problem": verdict.problem, "verdict": verdict}


def check_switched(items: Sequence[KeyItem], reply: HostReply[None, Row]) -> list[Row]:
    """The rows of the steps ``switch`` and ``announced``.

    Raises:
        FormatError: they have another form.
    """
    return _check_rows(items, reply, _check_switched)


def get_next_key_id(row: LookRow) -> str:
    """Return the successor's key ID; ``check_looked`` has verified that a waiting or ready key has one."""
    return cast(str, row["next_key_id"])


def get_key_ids(row: Row) -> tuple[str, str]:
    """Return the new and the old key ID; ``check_switched`` has verified that a changed row has both."""
    return cast(str, row["key_id"]), cast(str, row["old_key_id"])


def _check_rows(items: Sequence[KeyItem], reply: HostReply[Any, _RowT], check: Callable[[Any], None]) -> list[_RowT]:
    with checked_form("its keys"):
        for row in reply.results:
            check(row)
        if [row["key"] for row in reply.results] != [item["key"] for item in items]:
            raise FormatError("the keys do not match the task")
    return list(reply.results)


def _check_looked(row: Any) -> None:
    _check(row, _LOOKED, _LOOKED_TEXTS)
    needed = _HAS.get(row["state"])
    if needed is None or any(row[name] is None for name in needed) or (row["key_id"] and not row["modified"]):
        raise FormatError("a key's fields do not match its state")
    for old in row["old"]:
        _check(old, _OLD, _OLD_TEXTS)


def _check_switched(row: Any) -> None:
    _check(row, _SWITCHED, _SWITCHED_TEXTS)
    if row["state"] not in _HAS or (row["changed"] and None in (row["key_id"], row["old_key_id"])):
        raise FormatError("a key's fields do not match its state")


def _check(row: Any, fields: Mapping[str, type], texts: Iterable[str]) -> None:
    texts = tuple(texts)
    none = {name: "" for name in texts if isinstance(row, dict) and row.get(name, "") is None}
    canonical.check_fields({**row, **none} if none else row, {**fields, **dict.fromkeys(texts, str)}, "a key")
    for name in _DIGESTS:
        if row.get(name) is not None:
            check_digest(row[name])
    for name in _TIMES:
        if row.get(name) is not None:
            times.parse(row[name])
