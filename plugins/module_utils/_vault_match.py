# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of the check that a task uses the vault that this host's receipts name.

The controller wraps the first call of a task in the step ``match_vault`` (plugin_utils/_archive/vault_guard.py). The
wrapped step runs only if the host has no receipts, or if one of them names an archive that the vault has. Otherwise
nothing is changed, and the controller decides from the event log heads in the receipts.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.vault_match import MATCH_VAULT, MatchReply

STEP = MATCH_VAULT.name
#: The member of the reply's relay that lists the heads, each as ``[number, digest]``.
UNMATCHED: Final = "unmatched_heads"
#: The limit for one reply. It keeps the oldest heads (for a restored backup) and the newest (for a new vault).
MAX_HEADS = 1000


def run_guarded(flow: Callable[[HostTask[Any]], AnyFlowResult], task: HostTask[Any]) -> AnyFlowResult:
    """Run ``flow``, a module's code on the host, unless this host's keys were archived in another vault.

    That is checked only if the controller asks. On a mismatch, the result lists the log events of their archiving.
    """
    if task.step != STEP:
        return flow(task)
    request = task.read_relay(MATCH_VAULT)
    heads = list_unmatched_heads(task.params.get("state_dir"), request["archives"])
    wrapped = request["wrapped"]
    if heads or wrapped is None:
        return FlowResult(False, [], relay=MatchReply(unmatched_heads=heads))
    return flow(replace(task, step=wrapped["step"], relay=wrapped["relay"]))


def list_unmatched_heads(state_dir_option: str | None, archives: Mapping[str, Sequence[str]]) -> list[tuple[int, str]]:
    """Return the vault log events (number, digest) at which this host archived its keys, oldest first.

    The list is empty if the current vault has one of these keys. ``archives`` has its encrypted keys' digests by key
    ID.
    """
    state_dir = _receipts.choose_state_dir(state_dir_option)
    if any(_has_receipt(state_dir, key_id, sealed_keys) for key_id, sealed_keys in archives.items()):
        return []
    receipts, _problems = _receipts.read_all(state_dir)
    heads = sorted({(receipt.log_number, receipt.log_digest) for receipt in receipts if receipt.log_number})
    if len(heads) <= MAX_HEADS:
        return heads
    return heads[: MAX_HEADS // 2] + heads[-MAX_HEADS // 2 :]


def _has_receipt(state_dir: str, key_id: str, sealed_keys: Sequence[str]) -> bool:
    """Return whether this host has recorded archiving the key as a ciphertext whose digest is in ``sealed_keys``."""
    try:
        receipt = _receipts.read_receipt(state_dir, key_id)
    except StateError:  # a damaged receipt matches nothing; the flow that needs it reports it
        return False
    return receipt is not None and receipt.sealed_key in sealed_keys
