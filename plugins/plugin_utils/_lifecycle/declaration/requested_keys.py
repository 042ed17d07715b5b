# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn the operator's selection of keys into recovery requests, one for each owner.

The requests are part of a task's result, so they have no PINs. recovery_request adds those with ``add_pins``.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ....module_utils._base.errors import KeyReferenceError, OptionError
from ....module_utils._base.masking import has_pasted_secret
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.lost_key_info import LostRow, Selection
from ....module_utils._protocol.recovery_request import KeyItem, PinItem
from . import derived_items

_Item = Mapping[str, Any]


def validate(selection: Selection, locations: Sequence[str] | None) -> None:
    """Raise an error if the selection contradicts itself or the requested ``locations``, or contains a secret."""
    names_keys = bool(selection["keys"] or selection["key_ids"]) or locations is not None
    ways = [names_keys, _selects_all(selection), selection["disk"] is not None]
    if sum(ways) > 1 or locations == []:
        rules = (
            "keyops_request_all cannot be combined with keyops_request_places, keyops_request_key_ids or "
            "keyops_request_keys, nor can keyops_request_email, and keyops_request_places must not be empty. "
            "keyops_request_disk cannot be combined with any of them"
        )
        raise OptionError(rules, offer("Select the keys in only one of these ways", "correct"))
    for item in selection["keys"] or ():
        if has_pasted_secret(item["key"] or ""):
            remedy = offer("give only a path or URI, and use the option pin, or pin-source=file:/path", "correct")
            raise KeyReferenceError(
                "key: a destination has a private key or a pin-value, which would show in logs", remedy
            )


def includes_lost(selection: Selection, locations: Sequence[str] | None) -> bool:
    """Return whether the host's lost keys are requested: at ``locations``, or because nothing else is selected."""
    if locations is not None:
        return True
    return not (selection["keys"] or selection["key_ids"] or _selects_all(selection) or _selects_disk(selection))


def plan(selection: Selection, key_owner: str | None, lost: Sequence[LostRow]) -> list[dict[str, object]]:
    """Return, for each request, the options of recovery_request that select its keys."""
    options = {"email": selection["email"], "disk": selection["disk"], "destination": selection["destination"]}
    if _selects_disk(selection):
        return [_drop_unset(options)]
    if _selects_all(selection):
        return [_drop_unset({**options, "key_owner": key_owner})]

    if selection["skip_requested"]:
        lost = [row for row in lost if not row["request_id"]]
    given = [_drop_unset({"key_id": item["key_id"], "key": item["key"]}) for item in selection["keys"] or ()]
    items_by_owner = group_by_owner(lost, key_owner, given, selection["key_ids"])
    return [_drop_unset({"key_owner": owner, "keys": items}) for owner, items in items_by_owner.items()]


def group_by_owner(
    lost: Sequence[_Item],
    key_owner: str | None,
    other_keys: Sequence[_Item],
    key_ids: Sequence[str],
) -> dict[str | None, list[_Item]]:
    """Return the items of recovery_request by owner, with at least one owner.

    Args:
        key_owner: The owner of ``other_keys``, of ``key_ids``, and of each lost key that has no other.
    """
    items_by_owner: dict[str | None, list[_Item]] = {}
    if other_keys or key_ids or not lost:
        items_by_owner[key_owner] = list(other_keys)
    for row in lost:
        owner = row.get("request_owner") or key_owner
        items_by_owner.setdefault(owner, []).append({"key_id": row["key_id"], "key": row["key"]})
    for key_id in key_ids:
        items_by_owner[key_owner].append({"key_id": key_id})
    return items_by_owner


def add_pins(keys: Sequence[KeyItem], sources: Sequence[PinItem]) -> list[KeyItem]:
    """Return the keys, each with its own PIN and token options, or else those in ``sources`` for its destination."""
    extractable = {source["key"]: source for source in sources if source["key"] and source.get("extractable")}
    importable = {source["key"]: source for source in sources if source["key"] and source.get("through_memory")}
    with_pin = {source["key"]: source for source in sources if source["key"] and source["pin"] is not None}
    completed = []
    for item in keys:
        pin = item["pin"]
        if pin is None and item["key"]:
            pin = derived_items.find_item(item["key"], with_pin).get("pin")
        is_extractable = bool(item.get("extractable") or derived_items.find_item(item["key"] or "", extractable))
        may_import = bool(item.get("through_memory") or derived_items.find_item(item["key"] or "", importable))
        completed.append(
            KeyItem(
                key_id=item["key_id"], key=item["key"], pin=pin, extractable=is_extractable, through_memory=may_import
            )
        )
    return completed


def _selects_all(selection: Selection) -> bool:
    return selection["all"] or selection["email"] is not None


def _selects_disk(selection: Selection) -> bool:
    """Return whether a disk key is meant. recovery_request refuses either option without the other."""
    return selection["disk"] is not None or selection["destination"] is not None


def _drop_unset(options: Mapping[str, object]) -> dict[str, object]:
    return {name: value for name, value in options.items() if value is not None}
