# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of key_rotation: rotate keys in any kind of store. rotation/store.py declares what a store does.

- The step ``look`` inspects each key, its successor, its predecessors and their certificates. It changes nothing, and
  is the only step of key_rotation_info.
- The step ``agree`` prepares a switch that any host of a shared HSM may carry out.
- The step ``switch`` activates each successor that is ready (key_switch.py), and updates the receipts of its keys.
- The step ``announced`` follows the notification of the services. It finishes each switch, and removes an old signing
  key.

The last three hold the rotation lock, and check all keys of all stores before they change the first. Between the last
two, key_restore.py can undo a switch.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import replace

from .._base import receipt_files
from .._base.errors import OptionError
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.batches import StoreContext, map_by_kind
from .._base.locations.location import KeyLocation, StoreKind
from .._base.remedies import offer
from .._lifecycle.rotation import key_inspection, key_switch, rotation_lock, rotation_relay, switch_files
from .._lifecycle.rotation.store import RotatingStore, Rotation
from .._protocol import key_rotation as protocol
from .._stores.openers.rotation import open_store

_Task = HostTask[protocol.RotationOptions]
_Keys = Sequence[tuple[RotatingStore, Rotation]]


def run(task: _Task) -> AnyFlowResult:
    """Run the step that the controller requests."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    items = task.params["keys"]
    switch_files.check_directories(items)

    with contextlib.ExitStack() as stack:
        if task.step == protocol.INSPECT.name:
            return _report(task, _inspect_keys(task, items, state_dir, stack), state_dir)

        stack.enter_context(rotation_lock.hold(state_dir, task.check_mode))
        if task.step in (protocol.AGREE.name, protocol.SWITCH.name):
            request = task.read_relay(protocol.SWITCH)
            validated_items = [rotation_relay.add_verdict(item, request) for item in items]
            keys = _add_facts(_inspect_keys(task, validated_items, state_dir, stack), request)
            for store, rotation in keys:
                key_switch.check_may_switch(store, rotation, state_dir, request["confirmed"])
            if task.step == protocol.AGREE.name:
                return _agree(keys, state_dir, task.check_mode)
            return _switch(keys, state_dir, request["now"])
        if task.step == protocol.ANNOUNCED.name:
            announcement = task.read_relay(protocol.ANNOUNCED)
            keys = _add_facts(_inspect_keys(task, items, state_dir, stack), announcement)
            return _finish(keys, announcement, state_dir)
    raise OptionError("step: this module is called by its action plugin only")


def _inspect_keys(task: _Task, items: Sequence[protocol.KeyItem], state_dir: str, stack: contextlib.ExitStack) -> _Keys:
    """Open the stores, and return each item's store and keys."""

    def inspect_kind(kind: StoreKind, group: list[protocol.KeyItem]) -> _Keys:
        store = open_store(kind, StoreContext(group, state_dir, task.check_mode, stack))
        return [(store, key_inspection.inspect(store, item, state_dir)) for item in group]

    keys = map_by_kind(items, lambda item: KeyLocation.of_item(item).kind, inspect_kind)
    paths = [rotation.location for _store, rotation in keys if KeyLocation.parse(rotation.location).file]
    if len(set(paths)) != len(paths):
        raise OptionError("keys: two items name the same file", offer("name it once", "correct"))
    return keys


def _add_facts(keys: _Keys, facts: protocol.OldKeyFacts) -> _Keys:
    return [(store, replace(rotation, old_key_facts=facts)) for store, rotation in keys]


def _report(task: _Task, keys: _Keys, state_dir: str) -> FlowResult[protocol.InspectionReply, protocol.InspectionRow]:
    """Describe the keys for the controller."""
    rows = key_inspection.build_rows(keys, state_dir)
    reply = rotation_relay.build_inspection_reply(task, rows, state_dir)
    return FlowResult(False, rows, relay=reply)


def _agree(keys: _Keys, state_dir: str, check_mode: bool) -> FlowResult[None, protocol.Row]:
    """Record that this host is ready for the successors of shared keys."""
    rows = [key_switch.agree(store, rotation, state_dir, check_mode) for store, rotation in keys]
    return FlowResult(any(row["changed"] for row in rows), rows)


def _switch(keys: _Keys, state_dir: str, controller_time: str) -> FlowResult[None, protocol.Row]:
    """Activate the successors that are ready, and resume interrupted switches."""
    keys = [(store, replace(rotation, controller_time=controller_time)) for store, rotation in keys]
    rows = [key_switch.switch(store, rotation, state_dir) for store, rotation in keys]
    for (_store, rotation), row in zip(keys, rows):
        if row["changed"]:
            rotation_relay.relocate_receipts(rotation.item, row, state_dir)
    return FlowResult(True, rows)


def _finish(keys: _Keys, request: protocol.AnnouncedRequest, state_dir: str) -> FlowResult[None, protocol.Row]:
    """Finish the switches whose new keys the services use."""
    for store, rotation in keys:
        key_switch.check_may_finish(store, rotation)

    rows = key_switch.finish(keys, state_dir, request)
    return FlowResult(any(row["changed"] for row in rows), rows)
