# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether the operator vouches for a copy (ADR 0038).

A copy with another log needs ``accept_new_vault``. One with the vault's log needs ``accept_rollback``, which is void
if there is evidence against a rollback: the variable may be left over from an earlier restore.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from .....module_utils._base.errors import StateError
from .....module_utils._base.formats import paths
from .....module_utils._pki.statements import event_statement
from .....module_utils._pki.statements.event_statement import Event
from ...log import acceptances, event_log, known_heads
from ...vault import paging
from ...vault.contract import Vault
from . import logs

_PAGE_SIZE = 200


@dataclass(frozen=True)
class Origin:
    """What is known about the relation of a copy to the vault.

    Attributes:
        option: The option that vouches for the copy.
        is_rollback_known: Whether the vault lacks a known head, or a rollback was accepted since the logs diverged.
        is_refuted: Whether this controller has followed the vault's log, and knows of no rollback.
    """

    option: str
    is_rollback_known: bool = False
    is_refuted: bool = False

    def is_trusted(self, options: Collection[str]) -> bool:
        """Return whether one of the given options vouches for the copy."""
        return self.option in options and not self.is_refuted


def examine(copy: Vault, vault: Vault) -> Origin:
    """Return a copy's origin. Call this before writing an event, whose head the controller would remember."""
    # A rollback does not explain a copy with another log, which may be a different vault's file given by mistake.
    first_event = [paths.event(1)]
    if copy.read(first_event) != vault.read(first_event):
        return Origin(acceptances.NEW_VAULT)

    try:
        if known_heads.find_unaccepted_heads(vault):
            return Origin(acceptances.ROLLBACK, is_rollback_known=True)
        remembers_heads = known_heads.was_known(vault)
    except StateError:  # the task reports it, and agents' statements are merged without any state
        remembers_heads = False

    # A killed merge has accepted nothing yet, but has left a head even on a controller that had none.
    trusted = describe_trusted(copy)
    for event in _walk_later_events(copy, vault):
        detail = event.detail if event.action == "merge" else ""
        if event.action == acceptances.ROLLBACK or detail.startswith(trusted):
            return Origin(acceptances.ROLLBACK, is_rollback_known=True)
    return Origin(acceptances.ROLLBACK, is_refuted=remembers_heads)


def describe_trusted(copy: Vault) -> str:
    """Return how the event begins with which a merge of this copy starts, if the copy is trusted."""
    return f"trusted copy {event_log.read_head(copy).digest}"


def _walk_later_events(copy: Vault, vault: Vault) -> Iterator[Event]:
    """Yield the vault's events since the logs diverged."""
    last_common = logs.find_diverged(copy, vault).start - 1
    later = paging.read_each(vault, paging.walk_paths(vault, paths.EVENTS, paths.event(last_common)), _PAGE_SIZE)
    return event_statement.parse_all(content for _path, content in later)
