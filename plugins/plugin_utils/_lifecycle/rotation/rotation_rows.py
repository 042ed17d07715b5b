# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate a host's rows about its keys and their rotation before they are used: one per key, in the task's order."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from ....module_utils._base import remedies
from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.remedies import Remedy
from ....module_utils._lifecycle.certification import order_notes
from ....module_utils._protocol.key_rotation import InspectionReply, InspectionRow, KeyItem, Row
from ..._ansible.host_reply import HostReply, explain_malformed_reply
from ..._certificates import successor_certificates
from ..._state.ledger import certificate_chains

#: For each kind of row, the members that are never None with their types, and the members that are a string or None.
_INSPECTION_FIELDS = {
    "key": str,
    "now": str,
    "next": str,
    "state": str,
    "begun": bool,
    "needs_archive": bool,
    "foreign": bool,
    "has_other_protection": bool,
    "has_public_files": bool,
    "is_staged": bool,
    "is_restored": bool,
    "has_replaced": bool,
    "order": object,
    "can_renew_despite_obstacle": bool,
    "has_fixed_name": bool,
    "is_lost_at_switch": bool,
    "is_ca": bool,
    "chain": list,
    "old": list,
    "remedies": list,
}
_INSPECTION_NULLABLE = (
    "key_id",
    "algorithm",
    "usage",
    "archived",
    "modified",
    "installed",
    "not_before",
    "not_after",
    "chain_not_after",
    "old_key_id",
    "next_key_id",
    "next_algorithm",
    "next_modified",
    "next_issuer_id",
    "next_archived",
    "problem",
    "obstacle",
    "rename_obstacle",
    "loss",
    "loss_remedy",
    "issuer_id",
    "asked",
    "leaf",
    "other_key_id",
)
_PREDECESSOR_FIELDS = {"key": str, "key_id": str, "modified": str, "signs": bool, "is_ca": bool, "may_be_issuer": bool}
_PREDECESSOR_NULLABLE = ("archived", "replaced", "replaced_on_controller")
_RESULT_FIELDS = {"key": str, "state": str, "changed": bool}
_RESULT_NULLABLE = ("key_id", "old_key_id", "old", "certificate", "problem")
#: By state, the members that must not be None.
_REQUIRED_BY_STATE = {
    "missing": (),
    "current": ("key_id", "modified"),
    "waiting": ("next_key_id",),
    "ready": ("next_key_id",),
    "switched": ("key_id", "old_key_id"),
}
_DIGESTS = ("key_id", "next_key_id", "old_key_id", "archived", "next_archived")
_TIMES = (
    "now",
    "installed",
    "modified",
    "next_modified",
    "not_before",
    "not_after",
    "chain_not_after",
    "replaced",
    "replaced_on_controller",
)


class CheckedRow(InspectionRow, total=False):
    """A validated inspection row; a successor with a certificate has a verdict."""

    verdict: successor_certificates.Verdict
    #: The verdict on a certificate that the operator has supplied for the key in use.
    supplied: successor_certificates.Verdict
    is_supplied_installed: bool


def check_inspection_rows(
    items: Sequence[KeyItem], policy: object, reply: HostReply[InspectionReply, InspectionRow]
) -> list[CheckedRow]:
    """Validate and return the host's description of each key to rotate, with its replacement key and its old keys.

    If a replacement key has a certificate, the result of validating it is added as ``verdict``. If it is invalid, the
    rotation's state becomes ``waiting``: the replacement cannot be put into use yet.

    Raises:
        FormatError: The host's reply is malformed.
    """
    rows = _check_rows(items, reply, _check_inspection_row)
    return [_add_verdict(policy, reply, item, row) for item, row in zip(items, rows)]


def _add_verdict(
    policy: object, reply: HostReply[InspectionReply, InspectionRow], item: KeyItem, row: InspectionRow
) -> CheckedRow:
    """Copy the host's description of a key, adding the validation result for its replacement key's certificate.

    This applies only if the replacement is ready for use and has a certificate. An invalid certificate changes the
    rotation's state from ``ready`` to ``waiting``.
    """
    supplied = reply.relay.get("supplied") if isinstance(reply.relay, dict) else None
    if row["state"] == "current" and item["certificate"] and isinstance(supplied, dict) and item["key"] in supplied:
        verdict = successor_certificates.validate(policy, reply, item, row)
        return {**row, "supplied": verdict, "is_supplied_installed": supplied[item["key"]] is True}
    if row["state"] != "ready" or not item["certificate"]:
        return {**row}
    verdict = successor_certificates.validate(policy, reply, item, row)
    state = "waiting" if verdict.problem else "ready"
    return {**row, "state": state, "problem": verdict.problem, "verdict": verdict}


def has_clock_conflict(row: CheckedRow) -> bool:
    """Return whether only the host's clock keeps a successor from being activated."""
    return "verdict" in row and row["verdict"].has_clock_conflict


def waive_clock_conflict(row: CheckedRow, banned: Container[str]) -> CheckedRow:
    """Return the row with its successor ready if the key in use is banned, and so has no working certificate."""
    if not (has_clock_conflict(row) and row["key_id"] in banned):
        return row
    verdict = replace(row["verdict"], problem=None, has_clock_conflict=False)
    return {**row, "state": "ready", "problem": None, "verdict": verdict}


def check_result_rows(items: Sequence[KeyItem], reply: HostReply[None, Row]) -> list[Row]:
    """Validate and return the host's result for each key in the last two steps of a key rotation.

    These steps switch to the new key, and record that the services have loaded it.

    Raises:
        FormatError: The results are malformed.
    """
    return _check_rows(items, reply, _check_result_row)


def get_next_key_id(row: InspectionRow) -> str:
    """Return the ID of the replacement key from the host's validated description of a key that is being rotated.

    The rotation must be in the state ``waiting`` or ``ready``, in which validation has ensured that there is one.
    """
    return cast(str, row["next_key_id"])


def get_key_ids(row: Row) -> tuple[str, str]:
    """Return the new and the old key ID from the host's result for a rotated key.

    ``check_result_rows`` has verified that a result that is marked as changed has both.
    """
    return cast(str, row["key_id"]), cast(str, row["old_key_id"])


def _check_rows[RowT: (InspectionRow, Row)](
    items: Sequence[KeyItem], reply: HostReply[Any, RowT], check_row: Callable[[Any], None]
) -> list[RowT]:
    """Return the host's per-key results; raise FormatError unless each is valid and they match ``items`` in order."""
    with explain_malformed_reply("its keys"):
        for row in reply.results:
            check_row(row)
        reported_keys = [row["key"] for row in reply.results]
        requested_keys = [item["key"] for item in items]
        if reported_keys != requested_keys:
            raise FormatError("the keys do not match the task")
    return list(reply.results)


def _check_inspection_row(row: Any) -> None:
    """Raise FormatError unless the host's description of a key is well-formed and consistent with its state."""
    _check_members(row, _INSPECTION_FIELDS, _INSPECTION_NULLABLE)
    required = _REQUIRED_BY_STATE.get(row["state"])
    lacks_time = row["key_id"] and not row["modified"]
    if required is None or lacks_time or any(row[name] is None for name in required):
        raise FormatError("a key's fields do not match its state")
    certificate_chains.parse_chain(row["chain"])
    if row["order"] is not None:
        order_notes.check(row["order"])
    for old in row["old"]:
        _check_members(old, _PREDECESSOR_FIELDS, _PREDECESSOR_NULLABLE)


def _check_result_row(row: Any) -> None:
    """Raise FormatError unless the host's rotation result for a key is well-formed, with both key IDs if changed."""
    _check_members(row, _RESULT_FIELDS, _RESULT_NULLABLE)
    lacks_key_id = row["key_id"] is None or row["old_key_id"] is None
    if row["state"] not in _REQUIRED_BY_STATE or (row["changed"] and lacks_key_id):
        raise FormatError("a key's fields do not match its state")


def _check_members(row: Any, fields: Mapping[str, type], nullable_strings: Iterable[str]) -> None:
    """Raise FormatError unless a dictionary from the host has exactly these fields, with valid digests and times.

    Args:
        fields: The types of the fields that are never None.
        nullable_strings: The names of the fields that are a string or None.
    """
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


def get_problem_remedy(row: CheckedRow) -> Remedy:
    """Return the steps that the problem of a successor's certificate offers."""
    return row["verdict"].remedy if "verdict" in row else remedies.NONE


def awaits_next_order(row: CheckedRow) -> bool:
    """Return whether an issuer's certificate was refused as less usable, so that just repeating a run orders none."""
    return "verdict" in row and row["verdict"].is_less_usable and row["verdict"].ordered is not None
