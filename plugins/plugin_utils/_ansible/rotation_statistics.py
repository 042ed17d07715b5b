# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what became of each key from a step of the role apply or rotate, for the statistics of a scheduled job.

The only text that is taken from the result is the keys' references.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypedDict

from ...module_utils._base.errors import FormatError
from ...module_utils._base.formats import times

_REPLACED = ("rotated", "renewed")
_UNFINISHED = ("waiting", "failed")


class RotatedKey(TypedDict):
    """One key after a rotation."""

    #: ``rotated``, ``renewed``, ``waiting``, ``failed`` or ``unchanged``. In check mode, the first two are ``due``.
    outcome: str
    #: When its certificate expires, in seconds since 1970; None if it has none or that is unknown.
    expires: int | None
    #: The result has an expiry time that cannot be read, because Ansible has masked part of it.
    is_masked: bool


def read_rotated_keys(result: Mapping[str, Any], check_mode: bool) -> dict[str, RotatedKey] | None:
    """Return the keys by reference, or None if the step has failed as a whole, or has not planned any renewal."""
    outcomes = result.get("outcomes")
    expiry_times = result.get("expires")
    if not isinstance(outcomes, Mapping) or not isinstance(expiry_times, Mapping):
        return None

    unfinished = result.get("_unfinished") or ()
    keys = {}
    for key in {**expiry_times, **outcomes}:
        expiry_text = expiry_times.get(key)
        expires = _read_time(expiry_text)
        is_masked = expiry_text is not None and expires is None
        outcome = _read_outcome(outcomes.get(key), check_mode)
        if key in unfinished:
            outcome = "failed"  # a later result replaces this one, unless the host is lost or the run is cut off
        keys[str(key)] = RotatedKey(outcome=outcome, expires=expires, is_masked=is_masked)
    for device, outcome in read_disk_outcomes(result.get("disks"), check_mode).items():
        keys[device] = RotatedKey(outcome=outcome, expires=None, is_masked=False)
    return keys


def read_disk_outcomes(rows: object, check_mode: bool) -> dict[str, str]:
    """Return the outcome of each disk that is not retired, by device. A new key counts as a rotation."""
    if not isinstance(rows, list):
        return {}
    outcomes = {}
    for row in rows:
        if not isinstance(row, Mapping) or row.get("state") == "retired":
            continue
        outcome = "unchanged"
        if row.get("error"):
            outcome = "failed"
        elif row.get("action") in ("enrolled", "replaced"):
            outcome = "due" if check_mode else "rotated"
        outcomes[str(row.get("key"))] = outcome
    return outcomes


def _read_outcome(row: object, check_mode: bool) -> str:
    outcome = row.get("outcome") if isinstance(row, Mapping) else None
    if outcome in _REPLACED and check_mode:
        return "due"
    if outcome in (*_REPLACED, *_UNFINISHED):
        return str(outcome)
    return "unchanged"


def _read_time(text: object) -> int | None:
    try:
        return int(times.parse(str(text)).timestamp())
    except FormatError:
        return None
