# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Writes the events of one task: what succeeded, and what was refused or failed, before the error goes on."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from ansible_collections.keyops.lifecycle.plugins.module_utils import _errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyopsError,
    RecoveryError,
    Refusal,
    StateError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask, HostFailed


def write(
    task: ControllerTask,
    action: str,
    outcome: str,
    keys: Iterable[tuple[str, str]] = (),
    detail: str = "",
    new_keys: bool = False,
) -> Head:
    """One event of this task.

    Args:
        action: for example ``archive``.
        outcome: ``success``, ``refused``, ``failed`` or ``alarm``.
        keys: pairs of key ID (or the empty string) and a detail. Places, file names and messages come from hosts: an
            event has no control characters, whoever wrote them.
        new_keys: a vault that went on elsewhere refuses the event (``VaultMoved``).
    """
    head = event_log.append(
        task.vault,
        action=action,
        outcome=outcome,
        keys=[(key_id, show(text)) for key_id, text in keys],
        detail=show(detail)[:1000],
        actor=task.actor,
        host=task.host,
        signing_key=task.log_signing_key,
        new_keys=new_keys,
    )
    remember_head(task, head, binds_copies=action in ("hold", "destroy"))
    return head


def remember_head(task: ControllerTask, head: Head, binds_copies: bool = False) -> None:
    """Keep a head outside the vault. Work that is done does not fail for want of a state directory."""
    if not task.check_mode:
        try:
            known_heads.remember(task.vault, head, binds_copies)
        except StateError as error:
            task.warn(str(error))


@contextmanager
def refusals_recorded(task: ControllerTask, action: str, key_ids: Iterable[str]) -> Iterator[None]:
    """Write an event when the block is refused or fails, and let the error go on. Nothing is written in check mode."""
    try:
        yield
    except KeyopsError as error:
        if not task.check_mode:
            outcome = "refused" if _is_refusal(error) else "failed"
            write(task, action, outcome, [(key_id, "") for key_id in key_ids], f"{_name_class(error)}: {error}")
        raise


def _name_class(error: KeyopsError) -> str:
    return str(error.result.get("error_class", "HostFailed")) if isinstance(error, HostFailed) else type(error).__name__


def _is_refusal(error: KeyopsError) -> bool:
    error_class = getattr(_errors, _name_class(error), None)
    return isinstance(error_class, type) and issubclass(error_class, (Refusal, RecoveryError))
