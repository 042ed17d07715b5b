# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The state of applied_keys with given plans, for decisions that need neither a host nor a vault."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from types import SimpleNamespace

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.key_facts import Criteria, KeyOptions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import declarations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.actions import SCOPES, KeyPlan
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.planned_keys import (
    InspectedKey,
    PlannedKey,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.rotation_progress import Progress
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.rotation.rotation_state import RotationState


def build_key(
    key: str,
    plan: KeyPlan,
    usage: str = "authentication",
    shared_hsm: bool = False,
    next_key_id: str | None = None,
    old: Sequence[dict] = (),
    messages: Sequence[object] = (),
) -> PlannedKey:
    """Return a key with this plan."""
    item = {"key": key, "usage": usage, "shared_hsm": shared_hsm}
    row = {"key": key, "usage": usage, "next_key_id": next_key_id}
    inspected = InspectedKey(item, KeyOptions(key), row, advice={})
    return PlannedKey(inspected, plan, list(old), list(messages), has_record=False, is_registered=True)


def build_state(
    *keys: PlannedKey, scope: str = "apply", declared: Sequence[Mapping] = (), issuer: object = None
) -> RotationState:
    """Return the state of a run's first task, once it has planned these keys. ``declared`` has the host's items."""
    items = SimpleNamespace(
        declared=declarations.read(list(declared)),
        rotated={key.key: key.inspected.item for key in keys},
        get_issuer=lambda _key: issuer,
    )
    return RotationState(
        params={"disks": [], "only": []},
        host=None,
        initial_key_ids=frozenset(),
        criteria=Criteria(datetime.datetime.now(datetime.timezone.utc)),
        items=items,
        progress=Progress(),
        connection=None,
        inspections=None,
        scope=SCOPES[scope],
        planned={key.key: key for key in keys},
    )
