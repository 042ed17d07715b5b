# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the declared keys that a policy requires to be archived."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ....module_utils._base.errors import OptionError, PolicyRefused
from ..._items.declarations import Declaration
from . import declared_keys


def list_required(
    keys: Sequence[Declaration], policy: object, recovery_groups: Sequence[object] | None
) -> list[Declaration]:
    """Return the present keys that must be archived; with ``recovery_groups``, only those that would not be.

    With ``recovery_groups``, an invalid item is left out. That is safe because every task that generates keys refuses
    the item, with the same error as without a policy.

    Raises:
        OptionError, PolicyError: The policy or, without ``recovery_groups``, an item is invalid.
    """
    # Not at the top: the policy code would add about 50 ms to every run.
    from ..._policy import policy_loading

    rules = policy_loading.load_policy(policy).rules
    required = {usage for usage, named in rules.items() if usage and _requires_archiving(named)}
    if recovery_groups is not None:
        keys = [item for item in keys if _is_valid(item)]
    declared_keys.require_valid(keys)

    selected = []
    for item in keys:
        if item.usage not in required or not item.is_present:
            continue
        if not (recovery_groups and item.is_archived):
            selected.append(item)
    return selected


def _is_valid(item: Declaration) -> bool:
    try:
        declared_keys.require_valid([item])
    except OptionError:
        return False
    return True


def _requires_archiving(rules: Mapping[str, Any]) -> bool:
    """Return whether the policy rules for one key usage include an enforced rule ``archive: required``."""
    rule = rules.get("archive")
    return rule is not None and rule.enforced and rule.value == "required"


def explain(key: str, usage: str | None) -> PolicyRefused:
    """Return the refusal of such a key."""
    return PolicyRefused(
        f"The policy requires archiving {key} (rule usages.{usage}.archive), but it would not be archived. Set "
        "keyops_recovery_groups and remove archive: false from this key in keyops_keys, or change the policy"
    )
