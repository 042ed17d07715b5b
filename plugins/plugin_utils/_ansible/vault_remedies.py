# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Make the remedies of a result act on the task's vault, in an inventory that has several.

A playbook that runs on the controller uses the vault of ``localhost``. Followed literally, a remedy for a host of
another vault would change the wrong one, for example by accepting a rollback there.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol.common import TaskResult
from .._state.ledger.commands import format_option
from .host_vaults import SELECTOR, HostVaults

#: The playbooks that remedies name, and that use the vault of localhost.
_PLAYBOOKS = ("agents", "compromise", "decide", "deposit", "hold", "merge", "protect", "status", "vault", "verify_log")
_INVENTORY_ARGUMENT = r"-i (?:'[^']*'|[^'\s])+ "
_COMMAND = re.compile(rf"\bansible-playbook (?:{_INVENTORY_ARGUMENT})*keyops\.lifecycle\.(?:{'|'.join(_PLAYBOOKS)})\b")
_SELECTION = re.compile(rf'{SELECTOR}(?:=|":)')


def redirect_with_messages(
    result: TaskResult, reported: list[Message], vaults: HostVaults, is_selected: bool
) -> TaskResult:
    """Return what ``redirect`` does, and redirect the remedies of the task's ``reported`` messages in place."""
    with messages.collect() as collector:
        redirected = redirect({**result, "messages": [message.dump() for message in reported]}, vaults, is_selected)
    reported[:] = [*map(Message.load, redirected.pop("messages")), *collector.reported]
    return redirected


def redirect(result: TaskResult, vaults: HostVaults, is_selected: bool) -> TaskResult:
    """Return a result with ``keyops_vault_of`` in the remedies and commands that need it.

    Args:
        is_selected: Whether the user has set that variable for this run.
    """
    playbooks = sorted({_get_playbook(step) for step in _list_steps(result)}.intersection(_PLAYBOOKS))
    # Few results have such a remedy, so most tasks read no other host's variables.
    host = vaults.find_selector() if playbooks or is_selected else None
    if host is None:
        return result

    argument = format_option(SELECTOR, host)
    redirected = {name: _extend_commands(value, argument) for name, value in result.items()}
    if not playbooks:
        return redirected

    for remedy in _list_steps(redirected):
        if _get_playbook(remedy) in playbooks:
            remedy[SELECTOR] = host
    advice = Remedy(f"For that of {host}, run {' and '.join(playbooks)} with {argument}")
    messages.report(Message("remedy-for-other-vault", "The inventory has several vaults", advice))
    return redirected


def _list_steps(result: TaskResult) -> list[dict[str, str]]:
    """Return the steps of the result's own remedies, and of those of its ``messages``."""
    return [step for holder in (result, *result.get("messages", ())) for step in holder.get("remedies", ())]


def _get_playbook(remedy: Mapping[str, str]) -> str:
    return "agents" if remedy["action"] == "collect_replies" else remedy.get("playbook", "")


def _extend_commands(value: Any, argument: str) -> Any:
    """Return a copy of a part of a result, with an argument added to each command of a playbook on the controller."""
    if isinstance(value, str) and not _SELECTION.search(value) and _COMMAND.search(value):
        return _COMMAND.sub(lambda command: f"{command[0]} {argument}", value)
    if isinstance(value, list):
        return [_extend_commands(member, argument) for member in value]
    if isinstance(value, dict):
        return {name: _extend_commands(member, argument) for name, member in value.items()}
    return value
