# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track the bans that a merge has seen during a known rollback, and has not restored (docs/formats.md, "Event").

Such a ban fails the status until the key is banned again, or an operator dismisses the ban. It forbids nothing else,
because it comes from an untrusted copy.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ....module_utils._base.errors import OptionError, VaultRolledBack
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements.event_statement import Event
from ..log import event_index
from ..log.task_log import TaskLog
from ..vault.contract import Vault
from . import standing

_ACTION = "merge"
_LOST = "ban not restored"
_DISMISSED = "ban dismissed"
_MAX_NAMED_KEYS = 10


def may_be_noted(content: bytes) -> bool:
    """Return whether the event with these bytes may be about lost bans, without parsing it."""
    return content.startswith((b'{"action":"merge"', b'{"payload":'))


def is_noted(event: Event) -> bool:
    """Return whether an event is about lost bans."""
    return event.action == _ACTION and any(detail in (_LOST, _DISMISSED) for _key_id, detail in event.keys)


def record(vault: Vault, log: TaskLog, key_ids: Collection[str]) -> bool:
    """Log that the bans of these keys were not restored, and return whether that is new for any of them."""
    if not key_ids:
        return False
    new = set(key_ids) - _read_states(vault).keys()
    if new and not log.check_mode:
        log.write(_ACTION, "refused", [(key_id, _LOST) for key_id in sorted(new)], "the copy is not trusted")
    return bool(new)


def require_known(vault: Vault, key_ids: Collection[str]) -> None:
    """Raise OptionError unless a merge has reported the bans of all these keys as lost."""
    unknown = set(key_ids) - _read_states(vault).keys() if key_ids else set()
    if unknown:
        remedy = offer("Give the whole key IDs that the playbook status names", "correct")
        raise OptionError(f"dismiss_bans: no merge has reported a lost ban of {min(unknown)[:64]!r}", remedy)


def dismiss(vault: Vault, log: TaskLog, key_ids: Collection[str]) -> list[str]:
    """Log that the operator does not want these lost bans, and return the keys for which that is new."""
    if not key_ids:
        return []
    new = sorted(_find_open(vault, _read_states(vault)).intersection(key_ids))
    if new and not log.check_mode:
        log.write(_ACTION, "success", [(key_id, _DISMISSED) for key_id in new])
    return new


def list_dismissed(vault: Vault) -> set[str]:
    """Return the keys whose lost bans an operator has dismissed."""
    return {key_id for key_id, state in _read_states(vault).items() if state == _DISMISSED}


def find_error(vault: Vault, events: Iterable[Event]) -> VaultRolledBack | None:
    """Return an error if these events name lost bans that are neither restored nor dismissed."""
    key_ids = sorted(_find_open(vault, _collect_states(events)))
    if not key_ids:
        return None
    text = "Run the playbook merge with both -e keyops_vault_copy=FILE and -e keyops_accept_rollback=REASON"
    restore = offer(text, "run", playbook="merge", keyops_vault_copy="FILE", keyops_accept_rollback="REASON")
    return VaultRolledBack(
        f"the vault was rolled back, and lacks {len(key_ids)} ban(s) that a merged copy has, so stolen keys may be in "
        f"use: {join_first(key_ids, _MAX_NAMED_KEYS)}",
        restore + ", or report the keys to the playbook compromise again. "
        "If a ban is not genuine, run merge with -e keyops_dismiss_bans=KEY_ID",
    )


def _find_open(vault: Vault, states: Mapping[str, str]) -> set[str]:
    lost = {key_id for key_id, state in states.items() if state == _LOST}
    return lost - standing.find_banned(vault, lost)


def _read_states(vault: Vault) -> dict[str, str]:
    events, _index = event_index.read_selected(vault, event_index.Selection("lost bans", may_be_noted, is_noted))
    return _collect_states(events)


def _collect_states(events: Iterable[Event]) -> dict[str, str]:
    """Return, by key ID, the last that the events state about a lost ban."""
    states: dict[str, str] = {}
    for event in filter(is_noted, events):
        states.update(event.keys)
    return states
