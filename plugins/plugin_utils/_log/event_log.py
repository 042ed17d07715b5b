# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The event log: append-only, hash-chained, one object per event.

- A number is claimed by creating it, so the chain cannot fork, whoever writes at the same time and wherever.
- Every event holds the digest of the bytes of the one before, whatever those are: an entry that does not verify is
  reported by ``verify`` and chained over. Nothing that anybody puts under ``events/`` stops the others from writing.
- A vault that went on elsewhere takes no event of new keys (moved_vault.py).
- A vault that cuts off the tail is found out by heads that were kept elsewhere (receipts, approvals, exports).
"""

from __future__ import annotations

import itertools
import random
import time as clock
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING
from weakref import WeakKeyDictionary

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultMoved, VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import ZEROS, Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.event_end import find_end
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.event_check import LogReport


#: Seconds to try for a number before giving up.
PATIENCE = 120.0

#: Seconds between the questions for an event that exists and cannot be read. It was destroyed, unless the server that
#: answers was the leader until just now: it may still answer from its past, and the chain would break over that.
_STALE_PAUSES = (0, 0.1, 0.4, 1, 3)

#: Keys in one event, characters of a key's detail and of the event's own: an event then fits any vault. More keys make
#: more events.
KEYS_PER_EVENT = 500
DETAIL_LIMIT = 300
TEXT_LIMIT = 2000


@dataclass(frozen=True)
class _End:
    """The last event: its head and its bytes; None where there is none, or the vault does not have it."""

    head: Head
    content: bytes | None = field(repr=False)


#: The end of a vault's log as this process saw it last: the next event is tried behind it at once.
_seen: WeakKeyDictionary[Vault, _End] = WeakKeyDictionary()


def find_move(vault: Vault) -> moved_vault.Move | None:
    """Where the vault was migrated to, if it was."""
    return moved_vault.move_of(vault, _find_end(vault, Head(0, ZEROS)).content)


def require_open(vault: Vault) -> None:
    """Raise VaultMoved when the vault takes no new keys.

    For who is about to write a key and then its event: the event needs the end of the log, which is looked for here.
    """
    end = _catch_up(vault, _seen.get(vault))
    _require_here(moved_vault.move_of(vault, end.content))
    _keep(vault, end)


def _require_here(move: moved_vault.Move | None) -> None:
    if move:
        raise VaultMoved(
            f"vault: it was migrated to {move.destination} (event {move.number} of its log), and accepts no new keys. "
            "Specify that vault in keyops_vault, or in the option vault"
        )


def append(
    vault: Vault,
    *,
    action: str,
    outcome: str,
    actor: str,
    host: str,
    keys: Iterable[tuple[str, str]] = (),
    detail: str = "",
    time: str | None = None,
    signing_key: object = None,
    new_keys: bool = False,
) -> Head:
    """Append what happened, durably; returns the head that then holds it.

    Args:
        outcome: ``success``, ``refused``, ``failed`` or ``alarm``.
        actor, host: who did it, and the host it was done for.
        keys: pairs of key ID and detail; details are cut after DETAIL_LIMIT characters.
        detail: cut after TEXT_LIMIT characters.
        time: as the formats write it; now without it.
        signing_key: a cryptography private key object that signs the event.
        new_keys: the event is about keys that the vault did not have, or a request for keys.

    Raises:
        VaultMoved: with ``new_keys``, when the vault went on elsewhere.
        FormatError: when it would be no event.
        VaultError: when the vault cannot take it.
    """
    pairs = [(key_id, text[:DETAIL_LIMIT]) for key_id, text in keys]
    moment = time or times.write_time(times.now())
    last = Head(0, ZEROS)
    for start in range(0, max(len(pairs), 1), KEYS_PER_EVENT):
        chunk = tuple(pairs[start : start + KEYS_PER_EVENT])

        def content(end: _End, chunk: tuple[tuple[str, str], ...] = chunk) -> bytes:
            before = end.head
            text = detail
            if action != moved_vault.ACTION and (move := moved_vault.move_of(vault, end.content)):
                _require_here(move if new_keys else None)
                text = moved_vault.write_detail_after(move, detail)
            text = text[:TEXT_LIMIT]
            event = Event(before.number + 1, before.digest, moment, actor, host, action, outcome, chunk, text)
            data = event.dump() if signing_key is None else event.sign(signing_key)
            event_statement.parse(data)
            return data

        last = _claim(vault, content)
    return last


def read_head(vault: Vault) -> Head:
    """The head of the log, as a writer sees it."""
    _seen[vault] = end = _find_end(vault, Head(0, ZEROS))
    return end.head


def find_lost(vault: Vault, heads: Iterable[Head]) -> list[Head]:
    """Those of the heads, seen before, that the log does not have any more; one question to the vault for all."""
    wanted = sorted({head for head in heads if head.number}, key=lambda head: (head.number, head.digest))
    objects = vault.read(paths.event(head.number) for head in wanted)
    return [head for head in wanted if canonical.hash_bytes(objects.get(paths.event(head.number), b"")) != head.digest]


def verify(
    vault: Vault,
    expected_heads: Iterable[Head] = (),
    signing_certificates: Sequence[bytes] = (),
    since: int = 1,
) -> LogReport:
    """Read and check the whole log.

    Args:
        expected_heads: heads that were seen before (receipts, approvals, exports); the log must hold each of them.
        signing_certificates: DER; signed events must verify with one of them.
        since: return events from this number on; all are checked.
    """
    # Not at the top: who writes events does not read the whole log.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_check

    expected = tuple(expected_heads)
    check = event_check.Check(signing_certificates, since, {head.number for head in expected})
    for path, content in paging.walk_objects(vault, paths.EVENTS, event_check.PAGE):
        check.take(path, content)
    for path in vault.strangers(paths.EVENTS):
        check.stranger(path)
    return event_check.LogReport(tuple(check.events), check.head, (*check.problems, *check.cut_off(expected)))


def _claim(vault: Vault, content: Callable[[_End], bytes]) -> Head:
    deadline = clock.monotonic() + PATIENCE
    seen = _seen.pop(vault, None)
    end = seen if seen and seen.head.number >= vault.recall_end(paths.EVENTS) else _catch_up(vault, seen)
    # What was seen a while ago may be far behind: who loses from there looks for the end.
    for attempt in itertools.count(3 if seen else 0):
        data = content(end)
        claimed = Head(end.head.number + 1, canonical.hash_bytes(data))
        if vault.create({paths.event(claimed.number): data}):
            _keep(vault, _End(claimed, data))
            return claimed
        if clock.monotonic() > deadline:
            raise VaultUnavailable(f"the event log was too busy for {PATIENCE:.0f} seconds; run again")
        # Jitter, so that those who lost together do not come back together.
        clock.sleep(random.uniform(0, 0.001 * 2 ** min(attempt, 5)))  # noqa: S311
        end = _find_behind(vault, Head(claimed.number, end.head.digest), attempt)
    raise AssertionError("unreachable")


def _keep(vault: Vault, end: _End) -> None:
    _seen[vault] = end
    vault.share_end(paths.EVENTS, end.head.number)


def _catch_up(vault: Vault, seen: _End | None) -> _End:
    """The end, searched from the last event that this task or another worker has seen, if the vault still has that."""
    number = max(vault.recall_end(paths.EVENTS), seen.head.number if seen else 0)
    found = vault.read([paths.event(number), paths.event(number + 1)]) if number else {}
    if not found or (content := found.get(paths.event(number))) is None:
        return _find_end(vault, Head(0, ZEROS))
    head = Head(number, canonical.hash_bytes(content))
    return _find_end(vault, head) if len(found) > 1 else _End(head, content)


def _find_behind(vault: Vault, taken: Head, attempt: int) -> _End:
    """The end to follow when the number of ``taken`` was claimed by another writer; its digest is of the one before.

    Mostly that writer's event is the last one, so it is followed at once; whoever loses again and again looks for the
    end. If the object was destroyed, the chain goes over it.
    """
    content = _read_content(vault, taken.number) if attempt % 4 != 3 else None
    return (
        _find_end(vault, taken) if content is None else _End(Head(taken.number, canonical.hash_bytes(content)), content)
    )


def _find_end(vault: Vault, start: Head) -> _End:
    """The end of the walk that goes on behind ``start``, whose digest holds unless the vault has its bytes."""
    last = find_end(vault, start.number)
    content = _read_content(vault, last) if last else None
    return _End(Head(last, start.digest if content is None else canonical.hash_bytes(content)), content)


def _read_content(vault: Vault, number: int) -> bytes | None:
    """The bytes of an event whose number is taken; None when it was destroyed."""
    path = paths.event(number)
    for pause in _STALE_PAUSES:
        clock.sleep(pause)
        if (content := vault.read([path]).get(path)) is not None:
            return content
    return None
