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
from weakref import WeakKeyDictionary

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultMoved, VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import ZEROS, Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_check, moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.event_end import find_end
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Seconds to try for a number before giving up.
PATIENCE = 120.0

#: Seconds between the questions for an event that exists and cannot be read. It was destroyed, unless the server that
#: answers was the leader until just now: it may still answer from its past, and the chain would break over that.
_STALE_PAUSES = (0, 0.1, 0.4, 1, 3)

#: Keys in one event, characters of a key's detail and of the event's own: an event then fits any vault. More keys make
#: more events.
KEYS_PER_EVENT = 500
#: The maximum number of characters in the detail of one key.
DETAIL_LIMIT = 300
#: The maximum number of characters in the event's own detail.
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
    end = _find_end(vault, Head(0, ZEROS))
    return moved_vault.move_of(vault, end.content)


def require_open(vault: Vault) -> None:
    """Raise VaultMoved when the vault takes no new keys.

    For who is about to write a key and then its event: the event needs the end of the log, which is looked for here.
    """
    end = _catch_up(vault, _seen.get(vault))
    _require_here(moved_vault.move_of(vault, end.content))
    _keep(vault, end)


def _require_here(migration: moved_vault.Move | None) -> None:
    if migration:
        raise VaultMoved(
            f"vault: it was migrated to {migration.destination} (event {migration.number} of its log), and accepts no "
            "new keys. Specify that vault in keyops_vault, or in the option vault"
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
    key_details = [(key_id, text[:DETAIL_LIMIT]) for key_id, text in keys]
    timestamp = time or times.write_time(times.now())
    head = Head(0, ZEROS)
    for start in range(0, max(len(key_details), 1), KEYS_PER_EVENT):
        chunk = tuple(key_details[start : start + KEYS_PER_EVENT])

        def encode_event(end: _End, chunk: tuple[tuple[str, str], ...] = chunk) -> bytes:
            """Encode the event as the successor of the log's last event."""
            text = detail
            if action != moved_vault.ACTION:
                migration = moved_vault.move_of(vault, end.content)
                if new_keys:
                    _require_here(migration)
                if migration:
                    text = moved_vault.write_detail_after(migration, detail)
            text = text[:TEXT_LIMIT]

            previous = end.head
            event = Event(previous.number + 1, previous.digest, timestamp, actor, host, action, outcome, chunk, text)
            data = event.dump() if signing_key is None else event.sign(signing_key)
            event_statement.parse(data)  # never store an event that readers would reject
            return data

        head = _claim(vault, encode_event)
    return head


def read_head(vault: Vault) -> Head:
    """The head of the log, as a writer sees it."""
    end = _find_end(vault, Head(0, ZEROS))
    _seen[vault] = end
    return end.head


def find_lost(vault: Vault, heads: Iterable[Head]) -> list[Head]:
    """Those of the heads, seen before, that the log does not have any more; one question to the vault for all."""
    distinct = {head for head in heads if head.number}
    expected = sorted(distinct, key=lambda head: (head.number, head.digest))
    objects = vault.read(paths.event(head.number) for head in expected)

    lost = []
    for head in expected:
        content = objects.get(paths.event(head.number), b"")
        if canonical.hash_bytes(content) != head.digest:
            lost.append(head)
    return lost


def verify(
    vault: Vault,
    expected_heads: Iterable[Head] = (),
    signing_certificates: Sequence[bytes] = (),
    since: int = 1,
) -> event_check.LogReport:
    """Read and check the whole log.

    Args:
        expected_heads: heads that were seen before (receipts, approvals, exports); the log must hold each of them.
        signing_certificates: DER; signed events must verify with one of them.
        since: return events from this number on; all are checked.
    """
    expected = tuple(expected_heads)
    expected_numbers = {head.number for head in expected}
    verifier = event_check.Check(signing_certificates, since, expected_numbers)
    for path, content in paging.walk_objects(vault, paths.EVENTS, event_check.PAGE):
        verifier.take(path, content)
    for path in vault.strangers(paths.EVENTS):
        verifier.stranger(path)

    problems = list(verifier.problems)
    problems.extend(verifier.cut_off(expected))
    return event_check.LogReport(tuple(verifier.events), verifier.head, tuple(problems))


def _claim(vault: Vault, encode_event: Callable[[_End], bytes]) -> Head:
    deadline = clock.monotonic() + PATIENCE
    cached = _seen.pop(vault, None)
    if cached and cached.head.number >= vault.recall_end(paths.EVENTS):
        end = cached
    else:
        end = _catch_up(vault, cached)

    # A cached end may be far out of date. Starting at 3 makes the first conflict trigger a search for the end.
    first_attempt = 3 if cached else 0
    for attempt in itertools.count(first_attempt):
        data = encode_event(end)
        claimed = Head(end.head.number + 1, canonical.hash_bytes(data))
        if vault.create({paths.event(claimed.number): data}):
            _keep(vault, _End(claimed, data))
            return claimed
        if clock.monotonic() > deadline:
            raise VaultUnavailable(f"the event log was too busy for {PATIENCE:.0f} seconds; run again")

        # Add jitter, so that writers that collided do not retry at the same time.
        max_pause = 0.001 * 2 ** min(attempt, 5)
        clock.sleep(random.uniform(0, max_pause))  # noqa: S311
        end = _find_behind(vault, Head(claimed.number, end.head.digest), attempt)
    raise AssertionError("unreachable")


def _keep(vault: Vault, end: _End) -> None:
    _seen[vault] = end
    vault.share_end(paths.EVENTS, end.head.number)


def _catch_up(vault: Vault, cached: _End | None) -> _End:
    """The end, searched from the last event that this task or another worker has seen, if the vault still has that."""
    number = vault.recall_end(paths.EVENTS)
    if cached:
        number = max(number, cached.head.number)
    if not number:
        return _find_end(vault, Head(0, ZEROS))

    objects = vault.read([paths.event(number), paths.event(number + 1)])
    content = objects.get(paths.event(number))
    if content is None:
        return _find_end(vault, Head(0, ZEROS))

    head = Head(number, canonical.hash_bytes(content))
    has_successor = len(objects) > 1
    if has_successor:
        return _find_end(vault, head)
    return _End(head, content)


def _find_behind(vault: Vault, taken: Head, attempt: int) -> _End:
    """The end to follow when the number of ``taken`` was claimed by another writer; its digest is of the one before.

    Mostly that writer's event is the last one, so it is followed at once; whoever loses again and again looks for the
    end. If the object was destroyed, the chain goes over it.
    """
    if attempt % 4 != 3:
        content = _read_content(vault, taken.number)
        if content is not None:
            return _End(Head(taken.number, canonical.hash_bytes(content)), content)
    return _find_end(vault, taken)


def _find_end(vault: Vault, start: Head) -> _End:
    """The end of the walk that goes on behind ``start``, whose digest holds unless the vault has its bytes."""
    number = find_end(vault, start.number)
    content = _read_content(vault, number) if number else None
    if content is None:
        return _End(Head(number, start.digest), None)
    return _End(Head(number, canonical.hash_bytes(content)), content)


def _read_content(vault: Vault, number: int) -> bytes | None:
    """The bytes of an event whose number is taken; None when it was destroyed."""
    path = paths.event(number)
    for pause in _STALE_PAUSES:
        clock.sleep(pause)
        content = vault.read([path]).get(path)
        if content is not None:
            return content
    return None
