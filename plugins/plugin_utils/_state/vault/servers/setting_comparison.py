# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a setting as the user writes it with the normalized value that a vault server returns.

The server returns durations in seconds, lists in any order, and networks in their short form.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping

_SECONDS_PER_UNIT = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_DURATION = re.compile(r"(?:[0-9]+[smhd])+")
_BOOLEANS = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False, "": False, "none": False}


def is_same_value(desired: object, existing: object) -> bool:
    """Return whether a setting's value on the vault server is equivalent to the desired one.

    Notations of durations, booleans and networks, the order of lists, and extra dictionary members are ignored.
    """
    if isinstance(desired, Mapping):
        existing_members = existing if isinstance(existing, Mapping) else {}
        return all(is_same_value(value, existing_members.get(name)) for name, value in desired.items())
    if isinstance(desired, (list, tuple)) or isinstance(existing, (list, tuple)):
        return _normalize_list(desired) == _normalize_list(existing)
    if isinstance(desired, bool) or isinstance(existing, bool):
        return _BOOLEANS.get(str(desired).lower()) is _BOOLEANS.get(str(existing).lower())
    if isinstance(desired, (int, float)) or isinstance(existing, (int, float)):
        return _normalize_duration(desired) == _normalize_duration(existing)
    return _normalize_text(desired) == _normalize_text(existing)


def is_long_enough(desired: object, existing: object) -> bool:
    """Return whether the duration ``existing`` is at least ``desired``. Each is in seconds, or like ``1h30m``."""
    minimum = _normalize_duration(desired)
    seconds = _normalize_duration(existing)
    return isinstance(minimum, float) and isinstance(seconds, float) and seconds >= minimum


def _normalize_list(value: object) -> list[str]:
    """Return the items of a list or comma-separated string as sorted, trimmed text, with IP addresses in CIDR form."""
    if value is None or value == "":
        return []

    items = value if isinstance(value, (list, tuple)) else str(value).split(",")
    return sorted(_normalize_network(str(item).strip()) for item in items)


def _normalize_network(text: str) -> str:
    """Return an IP address or network in canonical CIDR notation, and any other text unchanged."""
    try:
        return str(ipaddress.ip_network(text, strict=False))
    except ValueError:
        return text


def _normalize_duration(value: object) -> float | str:
    """Return a number or a duration such as ``1h30m`` as seconds, an empty value as 0, and anything else as text."""
    text = _normalize_text(value)
    if _DURATION.fullmatch(text):
        seconds = 0
        for number, unit in re.findall("([0-9]+)([smhd])", text):
            seconds += int(number) * _SECONDS_PER_UNIT[unit]
        return float(seconds)

    try:
        return float(text or 0)
    except ValueError:
        return text


def _normalize_text(value: object) -> str:
    """Return a value as text without surrounding whitespace. None becomes an empty string."""
    return "" if value is None else str(value).strip()
