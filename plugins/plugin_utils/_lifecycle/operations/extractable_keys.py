# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether the option ``extractable`` reaches the host for a signing key on a token.

It does only for a CA's key, and only if the policy allows it explicitly. Otherwise no first key is generated, since
it could never be backed up. An existing key and its successors are only reported, so that a withdrawn permission
stops no rotation (the rule ``extractable`` in docs/reference/policy.md).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from ....module_utils._base.errors import Refusal
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._pki.usage.usages import SIGNING
from ....module_utils._protocol.private_key import KeyItem

_CA_USAGE = "certificate_signing"


class _Obstacle(NamedTuple):
    cause: str
    remedy: str


def restrict(policy_option: object, items: Iterable[KeyItem]) -> tuple[list[KeyItem], list[Message]]:
    """Return the items to send to the host, and a message for each whose option ``extractable`` is ignored."""
    restricted = []
    found = []
    for item in items:
        obstacle = _find_obstacle(policy_option, item) if _asks_for_extractable_signing_key(item) else None
        if obstacle:
            cause = f"{item['key']}: extractable has no effect, because {obstacle.cause}"
            place = item["key"].partition("?")[0]
            found.append(Message("ignored-extractable", cause, offer(obstacle.remedy, "correct"), place))
        restricted.append(_remove_option(item) if obstacle else item)
    return restricted, found


def find_refusals(policy_option: object, items: Iterable[KeyItem]) -> dict[str, Refusal]:
    """Return, by location, the refusal of each new key whose option ``extractable`` would be ignored."""
    refusals = {}
    for item in filter(_asks_for_extractable_signing_key, items):
        key = item["key"]
        obstacle = _find_obstacle(policy_option, item)
        if obstacle and not KeyLocation.parse(key).is_successor:
            cause = f"{key} was not generated: extractable has no effect, because {obstacle.cause}"
            message = Message("ineffective-extractable", cause, offer(obstacle.remedy, "correct"), place=key)
            refusals[key] = message.build_error(Refusal)
    return refusals


def _asks_for_extractable_signing_key(item: KeyItem) -> bool:
    if not item.get("extractable") or item["state"] != "present" or item["usage"] not in SIGNING:
        return False
    return KeyLocation.of_item(item).capabilities.enforces_key_attributes


def _find_obstacle(policy_option: object, item: KeyItem) -> _Obstacle | None:
    """Return why a signing key must not be extractable, with the remedy, or None."""
    if item["usage"] != _CA_USAGE:
        return _Obstacle(f"a key of the usage {item['usage']} is never extractable", "Remove the option")
    if _is_allowed(policy_option):
        return None
    return _Obstacle(
        "the policy does not allow it",
        f"For the vendor's backup, set usages.{_CA_USAGE}.extractable: allowed in the policy before the key is "
        "generated or rotated; otherwise remove the option",
    )


def _is_allowed(policy_option: object) -> bool:
    if policy_option is None:
        return False
    # Not at the top: loading the policy code costs about 50 ms per run.
    from ..._policy import policy_loading

    rule = policy_loading.load_policy(policy_option).get_rules(_CA_USAGE).get("extractable")
    return rule is not None and rule.value == "allowed"


def _remove_option(item: KeyItem) -> KeyItem:
    restricted = item.copy()
    restricted["extractable"] = False
    if item["usage"] == _CA_USAGE and item["regenerate"] == "full_idempotence":
        # An extractable key still matches its item. A missing policy is no reason to destroy a CA's key.
        restricted["regenerate"] = "partial_idempotence"
    return restricted
