# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a host says of its keys and their rotation, before any of it is used: a row per key, in the task's order."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, TypeVar, cast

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
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import successor_certificates

#: Members that are always there, and their types; and those that are a text or None.
_LOOKED = {"key": str, "next": str, "state": str, "begun": bool, "needs_archive": bool, "foreign": bool, "old": list}
_LOOKED_TEXTS = (
    "key_id",
    "algorithm",
    "usage",
    "archived",
    "modified",
    "not_before",
    "not_after",
    "old_key_id",
    "next_key_id",
    "next_archived",
    "problem",
    "issuer_id",
    "leaf",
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

    verdict: successor_certificates.Verdict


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
    verdict = successor_certificates.validate(policy, reply, item, row)
    state = "waiting" if verdict.problem else "ready"
    return {**row, "state": state, "problem": verdict.problem, "verdict": verdict}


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


def _check_rows(
    items: Sequence[KeyItem], reply: HostReply[Any, _RowT], check_row: Callable[[Any], None]
) -> list[_RowT]:
    with checked_form("its keys"):
        for row in reply.results:
            check_row(row)
        reported_keys = [row["key"] for row in reply.results]
        requested_keys = [item["key"] for item in items]
        if reported_keys != requested_keys:
            raise FormatError("the keys do not match the task")
    return list(reply.results)


def _check_looked(row: Any) -> None:
    _check(row, _LOOKED, _LOOKED_TEXTS)
    required = _HAS.get(row["state"])
    lacks_time = row["key_id"] and not row["modified"]
    if required is None or lacks_time or any(row[name] is None for name in required):
        raise FormatError("a key's fields do not match its state")
    for old in row["old"]:
        _check(old, _OLD, _OLD_TEXTS)


def _check_switched(row: Any) -> None:
    _check(row, _SWITCHED, _SWITCHED_TEXTS)
    lacks_key_id = row["key_id"] is None or row["old_key_id"] is None
    if row["state"] not in _HAS or (row["changed"] and lacks_key_id):
        raise FormatError("a key's fields do not match its state")


def _check(row: Any, fields: Mapping[str, type], nullable_strings: Iterable[str]) -> None:
    types = dict(fields)
    without_none = dict(row) if isinstance(row, dict) else row
    for name in nullable_strings:
        types[name] = str
        if isinstance(row, dict) and name in row and row[name] is None:
            without_none[name] = ""
    canonical.check_fields(without_none, types, "a key")

    for name in _DIGESTS:
        if row.get(name) is not None:
            check_digest(row[name])
    for name in _TIMES:
        if row.get(name) is not None:
            times.parse(row[name])
