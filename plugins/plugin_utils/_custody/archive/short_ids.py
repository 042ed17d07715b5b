# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Expand the shortened IDs that messages print.

A short ID only selects: what is signed, compared and logged is the full ID. Approvals, bans and destruction never
accept one, because an attacker can generate a key or a request whose ID begins with given digits.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection

from ....module_utils._base.errors import ObjectNotFound, OptionError
from ....module_utils._base.formats import paths, times
from ....module_utils._base.formats.record import check_id
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements import event_statement
from ..._state.log import event_log
from ..._state.vault.contract import Vault

_SHORT_ID = re.compile(r"([0-9a-f]{8,63})(?:\.\.\.|\u2026)?")
_FULL_ID = re.compile(r"[0-9a-f]{64}")
_REQUEST_DETAIL = re.compile(r"request ([0-9a-f]{64})")
#: As many digits as messages print of a key ID. Two keys of a fleet do not share them by chance.
_UNIQUE_DIGITS = 16
#: No recovery request stays open for longer.
_MAX_REQUEST_AGE = datetime.timedelta(days=90)
_PAGE_SIZE = 32
_EVENTS_PER_BATCH = 200


def expand_key_id(vault: Vault, value: str, option: str) -> str:
    """Return the full ID of a key in the vault. A full ID is returned without a look-up.

    Raises:
        OptionError: The value is not a valid ID, or is ambiguous.
        ObjectNotFound: No ID begins with it.
    """
    digits = _read_digits(value)
    if digits is None:
        return check_id(value, option)
    return _choose(find_key_ids(vault, digits), digits, option, "key")


def expand_live_key_id(vault: Vault | None, value: str, option: str) -> str:
    """Expand the ID of a key on a host. If the vault lacks the key, return enough leading digits to identify it."""
    digits = _read_digits(value)
    if digits is None:
        return check_id(value, option)
    key_ids = find_key_ids(vault, digits) if vault else set()
    if not key_ids and len(digits) >= _UNIQUE_DIGITS:
        return digits
    return _choose(key_ids, digits, option, "key")


def expand_request_id(vault: Vault, value: str) -> str:
    """Return the full ID of a recovery request, or raise as ``expand_key_id`` does."""
    digits = _read_digits(value)
    if digits is None:
        return check_id(value, "request_id")
    try:
        request_ids = _list_ids(vault, paths.REQUESTS, digits)
    except vault.tolerated_refusal:  # the restorer may not list requests
        request_ids = _find_logged_requests(vault, digits)
    return _choose(request_ids, digits, "request_id", "recovery request")


def require_full_key_id(vault: Vault, value: str, option: str) -> str:
    """Return a full key ID. For a short one, raise an OptionError with the full IDs that it may stand for."""
    digits = _read_digits(value)
    key_ids = find_key_ids(vault, digits) if digits else set()
    if key_ids:
        remedy = offer("Check that it is the key that you mean, and give all 64 digits", "correct")
        raise OptionError(f"{option}: {digits} is only the beginning of {' and '.join(sorted(key_ids))}", remedy)
    return check_id(value, option)


def find_key_ids(vault: Vault, value: str) -> set[str]:
    """Return the archived and registered keys that a short ID may stand for, as far as the credential can list them."""
    digits = _read_digits(value)
    key_ids: set[str] = set()
    if digits is None:
        return key_ids
    for prefix in (paths.RECORDS, paths.SIGNING):
        try:
            key_ids |= _list_ids(vault, prefix, digits)
        except vault.tolerated_refusal:  # the restorer has nothing to do with signing keys, and may not list them
            continue
    return key_ids


def _read_digits(value: str) -> str | None:
    """Return the digits of a short ID as it was pasted, or None for any other text."""
    match = _SHORT_ID.fullmatch(value.strip().lower())
    return match[1] if match else None


def _choose(ids: Collection[str], digits: str, option: str, noun: str) -> str:
    if not ids:
        remedy = offer("Correct it, or give the full ID", "correct")
        raise ObjectNotFound(f"{option}: no {noun} whose ID begins with {digits} was found in the vault", remedy)
    if len(ids) > 1:
        remedy = offer("give one of", "correct") + f" {', '.join(sorted(ids))}"
        raise OptionError(f"{option}: {digits} is ambiguous", remedy)
    return next(iter(ids))


def _list_ids(vault: Vault, prefix: str, digits: str) -> set[str]:
    """Return the IDs directly under a prefix that begin with these digits. They sort together."""
    start = prefix + digits
    after = start
    names: set[str] = set()
    while True:
        matches = [path for path in vault.list(prefix, after=after, limit=_PAGE_SIZE) if path.startswith(start)]
        names.update(path.split("/")[1] for path in matches)
        if len(matches) < _PAGE_SIZE:
            return set(filter(_FULL_ID.fullmatch, names))
        after = matches[-1]


def _find_logged_requests(vault: Vault, digits: str) -> set[str]:
    """Return the matching request IDs in the log, which is read only as far back as a request can still be open."""
    oldest = times.format_time(times.now() - _MAX_REQUEST_AGE)
    request_ids = set()
    for newest in range(event_log.read_head(vault).number, 0, -_EVENTS_PER_BATCH):
        numbers = range(newest, max(newest - _EVENTS_PER_BATCH, 0), -1)
        events = list(event_statement.parse_all(vault.read(map(paths.event, numbers)).values()))
        for event in events:
            match = _REQUEST_DETAIL.match(event.detail)
            if event.action == "request" and match and match[1].startswith(digits):
                request_ids.add(match[1])
        if all(event.time < oldest for event in events):
            break
    return request_ids
