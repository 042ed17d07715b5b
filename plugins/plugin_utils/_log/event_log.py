# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Append to and verify the event log, which is append-only and hash-chained, with one vault object per event.

- A writer claims an event number by creating its object, so concurrent writers cannot fork the chain.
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

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultMoved, VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import ZEROS, Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_check, moved_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.event_end import find_end
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: How many seconds a writer tries to claim an event number.
CLAIM_TIMEOUT = 120.0

#: The pauses, in seconds, between attempts to read an event that exists but cannot be read. Such an event was
#: destroyed, unless the server has just lost its leadership and returns stale data, which would break the chain.
_STALE_PAUSES = (0, 0.1, 0.4, 1, 3)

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


#: By vault, the last event that this process has observed. A writer tries the next number without searching.
_last_events: WeakKeyDictionary[Vault, _LastEvent] = WeakKeyDictionary()


def find_migration(vault: Vault) -> moved_vault.Migration | None:
    """Return where the vault was migrated to according to its event log, or None if it was not migrated."""
    end = _find_last_event(vault, Head(0, ZEROS))
    return moved_vault.detect_migration(vault, end.content)


def require_not_migrated(vault: Vault) -> None:
    """Raise VaultMoved if the vault's content was moved to another vault, so that it accepts no new keys.

    Call this before storing a key. It also caches the audit log's last event, to which the key's event will be chained.
    """
    end = _refresh_last_event(vault, _last_events.get(vault))
    _raise_if_migrated(moved_vault.detect_migration(vault, end.content))
    _cache_last_event(vault, end)


def _raise_if_migrated(migration: moved_vault.Migration | None) -> None:
    """Raise VaultMoved, naming the new vault, unless ``migration`` is None."""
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

        head = _store_next_event(vault, encode_event)
    return head


def read_head(vault: Vault) -> Head:
    """Return the number and digest of the last event in the vault's audit log, without verifying the log."""
    end = _find_last_event(vault, Head(0, ZEROS))
    _last_events[vault] = end
    return end.head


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
    expected = tuple(expected_heads)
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
    cached = _last_events.pop(vault, None)
    if cached and cached.head.number >= vault.recall_end(paths.EVENTS):
        end = cached
    else:
        end = _refresh_last_event(vault, cached)

    # A cached end may be far out of date. Starting at 3 makes the first conflict trigger a search for the end.
    first_attempt = 3 if cached else 0
    for attempt in itertools.count(first_attempt):
        data = encode_event(end)
        claimed = Head(end.head.number + 1, canonical.hash_bytes(data))
        if vault.create({paths.event(claimed.number): data}):
            _cache_last_event(vault, _LastEvent(claimed, data))
            return claimed
        if clock.monotonic() > deadline:
            raise VaultUnavailable(f"the event log was too busy for {CLAIM_TIMEOUT:.0f} seconds; run again")

        # Add jitter, so that writers that collided do not retry at the same time.
        max_pause = 0.001 * 2 ** min(attempt, 5)
        clock.sleep(random.uniform(0, max_pause))  # noqa: S311
        end = _find_last_event_after_conflict(vault, Head(claimed.number, end.head.digest), attempt)
    raise AssertionError("unreachable")


def _cache_last_event(vault: Vault, end: _LastEvent) -> None:
    """Cache the log's last event in this process, and share its number with Ansible's other worker processes."""
    _last_events[vault] = end
    vault.share_end(paths.EVENTS, end.head.number)


def _refresh_last_event(vault: Vault, cached: _LastEvent | None) -> _LastEvent:
    """Find and return the last event in the vault's audit log.

    The search starts at the latest event that this process (``cached``, or None) or another Ansible worker has seen. If
    there is none, or the vault no longer has it, the search starts at the beginning.
    """
    number = vault.recall_end(paths.EVENTS)
    if cached:
        number = max(number, cached.head.number)
    if not number:
        return _find_last_event(vault, Head(0, ZEROS))

    objects = vault.read([paths.event(number), paths.event(number + 1)])
    content = objects.get(paths.event(number))
    if content is None:
        return _find_last_event(vault, Head(0, ZEROS))

    head = Head(number, canonical.hash_bytes(content))
    has_successor = len(objects) > 1
    if has_successor:
        return _find_last_event(vault, head)
    return _LastEvent(head, content)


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
