# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Append to and verify the event log, which is append-only and hash-chained, with one vault object per event.

- A writer claims an event number by creating its object, so concurrent writers cannot fork the chain.
- The workers of a run take turns, and hand on the last number. That is only a hint: a writer reads the event to which
  it chains from the vault, so it leaves no gap in a log that was restored or replaced in the meantime.
- Every event contains the digest of the previous object's bytes, whatever they are. An entry that does not verify is
  reported by ``verify``, and the chain continues over it. No object under ``events/`` can block other writers.
- A vault that was migrated accepts no events about new keys (moved_vault.py).
- Truncation is detected with log heads that were kept outside the vault, in receipts, approvals and exports.
"""

from __future__ import annotations

import itertools
import random
import time as clock
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from weakref import WeakKeyDictionary

from ....module_utils._base.errors import VaultMoved, VaultUnavailable
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._pki.statements import event_statement
from ....module_utils._pki.statements.codec import Head
from ....module_utils._pki.statements.event_statement import ZEROS, Event
from ..vault import paging
from ..vault.contract import Vault
from . import event_check, moved_vault
from .event_end import find_end

#: How many seconds a writer tries to claim an event number.
CLAIM_TIMEOUT = 120.0

#: The pauses, in seconds, between attempts to read an event that exists but cannot be read. Such an event was
#: destroyed, unless the server has just lost its leadership and returns stale data, which would break the chain.
_STALE_PAUSES = (0, 0.1, 0.4, 1, 3)

#: How many times a reader tries the next event before it searches for the end of the log.
_STEPS_BEFORE_SEARCH = 4

#: The maximum number of keys in one event; more keys are split over several events. Together with the next two limits,
#: this keeps an event small enough for every vault backend.
KEYS_PER_EVENT = 500
#: The maximum number of characters in the detail of one key.
DETAIL_LIMIT = 300
#: The maximum number of characters in the event's own detail.
TEXT_LIMIT = 2000


@dataclass(frozen=True)
class _LastEvent:
    """The last event of a log. ``content`` is None if the log is empty or the vault no longer has the event's bytes."""

    head: Head
    content: bytes | None = field(repr=False)


#: By vault, the number of the last event that this process has observed.
_last_events: WeakKeyDictionary[Vault, int] = WeakKeyDictionary()


def find_migration(vault: Vault) -> moved_vault.Migration | None:
    """Return where the vault was migrated to according to its event log, or None if it was not migrated."""
    end = _read_last_event(vault)
    return moved_vault.detect_migration(vault, end.content)


def require_not_migrated(vault: Vault) -> None:
    """Raise VaultMoved if the vault's content was moved to another vault, so that it accepts no new keys.

    Call this before storing a key.
    """
    end = _read_last_event(vault, _last_events.get(vault, 0))
    _raise_if_migrated(moved_vault.detect_migration(vault, end.content))


def _raise_if_migrated(migration: moved_vault.Migration | None) -> None:
    """Raise VaultMoved unless ``migration`` is None."""
    if migration:
        raise VaultMoved(f"vault: {migration.explain()}")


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
    """Durably append an event to the vault's audit log, and return its number and digest.

    Many keys are split over several events; the result is then that of the last one.

    Args:
        action: The kind of operation, such as ``archive``.
        outcome: ``success``, ``refused``, ``failed`` or ``alarm``.
        actor: The user who performed the action.
        host: The host for which the action was performed.
        keys: Pairs of key ID and detail. Each detail is truncated to ``DETAIL_LIMIT`` characters.
        detail: A description, which is truncated to ``TEXT_LIMIT`` characters.
        time: A timestamp in the stored format. The default is the current time.
        signing_key: A cryptography private key object that signs the event.
        new_keys: Whether the event is about keys that the vault did not have, or about a request for keys.

    Raises:
        VaultMoved: ``new_keys`` is true and the vault was migrated.
        FormatError: The arguments do not form a valid event.
        VaultError: The vault cannot store the event.
    """
    key_details = [(key_id, text[:DETAIL_LIMIT]) for key_id, text in keys]
    timestamp = time or times.format_time(times.now())
    head = Head(0, ZEROS)
    for start in range(0, max(len(key_details), 1), KEYS_PER_EVENT):
        chunk = tuple(key_details[start : start + KEYS_PER_EVENT])

        def encode_event(end: _LastEvent, chunk: tuple[tuple[str, str], ...] = chunk) -> bytes:
            """Encode and, given a key, sign the new event, chained to ``end``, the log's last event.

            ``chunk`` has the pairs of key ID and detail text that go into this event.
            """
            text = detail
            if action != moved_vault.ACTION:
                migration = moved_vault.detect_migration(vault, end.content)
                if new_keys:
                    _raise_if_migrated(migration)
                if migration:
                    text = moved_vault.format_detail_after_migration(migration, detail)
            text = text[:TEXT_LIMIT]

            previous = end.head
            event = Event(previous.number + 1, previous.digest, timestamp, actor, host, action, outcome, chunk, text)
            data = event.dump() if signing_key is None else event.sign(signing_key)
            event_statement.parse(data)  # never store an event that readers would reject
            return data

        with vault.take_turn(paths.EVENTS):
            head = _store_next_event(vault, encode_event)
    return head


def read_head(vault: Vault) -> Head:
    """Return the number and digest of the last event in the vault's audit log, without verifying the log."""
    return _read_last_event(vault).head


def find_missing_heads(vault: Vault, heads: Iterable[Head]) -> list[Head]:
    """Return those earlier log heads (event number and digest) whose events are now missing or different.

    They are in ascending order, and are checked with one query.
    """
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
    """Read the whole event log, and verify its numbering, hash chain and signatures.

    Args:
        expected_heads: The numbers and digests of events that the log must contain. They were noted outside the vault,
            in hosts' archive receipts, agents' approvals or exports.
        signing_certificates: DER certificates. A signed event must verify with one of them.
        since: The number of the first event to return. All events are checked.
    """
    expected = tuple(dict.fromkeys(expected_heads))  # several sources may have noted the same head
    expected_numbers = {head.number for head in expected}
    verifier = event_check.LogVerifier(signing_certificates, since, expected_numbers)
    for path, content in paging.walk_objects(vault, paths.EVENTS, event_check.PAGE):
        verifier.check_object(path, content)
    for path in vault.list_invalid_names(paths.EVENTS):
        verifier.report_invalid_name(path)

    problems = list(verifier.problems)
    problems.extend(verifier.find_truncations(expected))
    return event_check.LogReport(tuple(verifier.events), verifier.head, tuple(problems))


def _store_next_event(vault: Vault, encode_event: Callable[[_LastEvent], bytes]) -> Head:
    """Store an event under the next free number, encoding it again whenever another writer takes that number first.

    Raises:
        VaultUnavailable: No number could be claimed within ``CLAIM_TIMEOUT`` seconds.
    """
    deadline = clock.monotonic() + CLAIM_TIMEOUT
    end = _read_presumed_end(vault)
    for attempt in itertools.count():
        data = encode_event(end)
        claimed = Head(end.head.number + 1, canonical.hash_bytes(data))
        if vault.create({paths.event(claimed.number): data}):
            _note_end(vault, claimed.number)
            return claimed
        if clock.monotonic() > deadline:
            raise VaultUnavailable(f"the event log was too busy for {CLAIM_TIMEOUT:.0f} seconds; run again")

        # Add jitter, so that writers that collided do not retry at the same time.
        max_pause = 0.001 * 2 ** min(attempt, 5)
        clock.sleep(random.uniform(0, max_pause))  # noqa: S311
        end = _find_last_event_after_conflict(vault, Head(claimed.number, end.head.digest), attempt)
    raise AssertionError("unreachable")


def _note_end(vault: Vault, number: int) -> None:
    """Note the number of the log's last event for this process, and for the other workers unless they are ahead."""
    _last_events[vault] = number
    if number > vault.recall_end(paths.EVENTS):
        vault.share_end(paths.EVENTS, number)


def _read_presumed_end(vault: Vault) -> _LastEvent:
    """Read the latest event that any worker has observed. If it is not the last one, the next write reveals that."""
    number = max(_last_events.get(vault, 0), vault.recall_end(paths.EVENTS))
    if number:
        content = vault.read([paths.event(number)]).get(paths.event(number))
        if content is not None:
            return _LastEvent(Head(number, canonical.hash_bytes(content)), content)
    return _search_whole_log(vault)


def _read_last_event(vault: Vault, observed: int = 0) -> _LastEvent:
    """Find and read the log's last event, starting at the number that the caller or another worker has observed."""
    end = _follow_log(vault, observed)
    if end is None:
        with vault.take_turn(paths.EVENTS):  # one worker searches for all
            if not vault.recall_end(paths.EVENTS):
                end = _search_whole_log(vault)
    if end is None:
        end = _follow_log(vault, 0) or _search_whole_log(vault)
    _note_end(vault, end.head.number)
    return end


def _follow_log(vault: Vault, number: int) -> _LastEvent | None:
    """Follow the log to its end from this number or a later shared one; return None if there is no such event."""
    for _step in range(_STEPS_BEFORE_SEARCH):
        number = max(number, vault.recall_end(paths.EVENTS))
        if not number:
            return None
        objects = vault.read([paths.event(number), paths.event(number + 1)])
        content = objects.get(paths.event(number))
        if content is None:
            return None

        head = Head(number, canonical.hash_bytes(content))
        if paths.event(number + 1) not in objects:
            return _LastEvent(head, content)
        number += 1
    return _find_last_event(vault, head)


def _search_whole_log(vault: Vault) -> _LastEvent:
    """Find and read the last event without a hint, and replace the shared number, which may predate a restore."""
    shared = vault.recall_end(paths.EVENTS)
    end = _find_last_event(vault, Head(0, ZEROS))
    if end.head.number < shared:
        vault.evidence.vanished_event = shared
    vault.share_end(paths.EVENTS, end.head.number)
    return end


def _find_last_event_after_conflict(vault: Vault, taken: Head, attempt: int) -> _LastEvent:
    """Return the audit log event to append to after a concurrent writer has claimed an event number first.

    That writer's event is usually the last one, so it is used directly. Every fourth attempt searches for the end of
    the log instead. If the event's object was destroyed, the hash chain skips it.

    Args:
        taken: The number that the other writer claimed, with the digest of the event before it.
    """
    if attempt % 4 != 3:
        content = _read_event_bytes(vault, taken.number)
        if content is not None:
            return _LastEvent(Head(taken.number, canonical.hash_bytes(content)), content)
    return _find_last_event(vault, taken)


def _find_last_event(vault: Vault, start: Head) -> _LastEvent:
    """Find and read the audit log's last event, following consecutive event numbers from the event ``start``.

    If that event's content is missing from the vault, the result has its number, but the digest of ``start``.
    """
    number = find_end(vault, start.number)
    content = _read_event_bytes(vault, number) if number else None
    if content is None:
        return _LastEvent(Head(number, start.digest), None)
    return _LastEvent(Head(number, canonical.hash_bytes(content)), content)


def _read_event_bytes(vault: Vault, number: int) -> bytes | None:
    """Read an audit log event that is known to exist; return None if its content was destroyed.

    A failed read is retried, because a vault server may briefly return outdated data.
    """
    path = paths.event(number)
    for pause in _STALE_PAUSES:
        clock.sleep(pause)
        content = vault.read([path]).get(path)
        if content is not None:
            return content
    return None
