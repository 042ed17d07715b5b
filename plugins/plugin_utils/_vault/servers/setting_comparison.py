# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a value as a user writes it is the value that a vault server returns.

The server returns durations in seconds, lists without an order, and networks in their short form.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping

_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_DURATION = re.compile(r"(?:[0-9]+[smhd])+")
_TRUTH = {"true": True, "yes": True, "1": True, "false": False, "no": False, "0": False, "": False, "none": False}


def is_same_value(wanted: object, present: object) -> bool:
    """Whether the server's value is the wanted one. Of a dictionary, only the wanted members count."""
    if isinstance(wanted, Mapping):
        members = present if isinstance(present, Mapping) else {}
        return all(is_same_value(value, members.get(name)) for name, value in wanted.items())
    if isinstance(wanted, (list, tuple)) or isinstance(present, (list, tuple)):
        return _read_members(wanted) == _read_members(present)
    if isinstance(wanted, bool) or isinstance(present, bool):
        return _TRUTH.get(str(wanted).lower()) is _TRUTH.get(str(present).lower())
    if isinstance(wanted, (int, float)) or isinstance(present, (int, float)):
        return _read_seconds(wanted) == _read_seconds(present)
    return _read_text(wanted) == _read_text(present)


def lasts(wanted: object, present: object) -> bool:
    """Whether the server's duration is the wanted one or longer."""
    least = _read_seconds(wanted)
    seconds = _read_seconds(present)
    return isinstance(least, float) and isinstance(seconds, float) and seconds >= least


def _read_members(value: object) -> list[str]:
    if value is None or value == "":
        return []
    listed = value if isinstance(value, (list, tuple)) else str(value).split(",")
    return sorted(_read_network(str(item).strip()) for item in listed)


def _read_network(text: str) -> str:
    try:
        return str(ipaddress.ip_network(text, strict=False))
    except ValueError:
        return text


def _read_seconds(value: object) -> object:
    """A number, or a duration like ``1h30m`` as one; anything else as it is."""
    text = _read_text(value)
    if _DURATION.fullmatch(text):
        return float(sum(int(number) * _UNITS[unit] for number, unit in re.findall("([0-9]+)([smhd])", text)))
    try:
        return float(text or 0)
    except ValueError:
        return text


def _read_text(value: object) -> str:
    return "" if value is None else str(value).strip()
