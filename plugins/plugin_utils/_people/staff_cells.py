# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the cells of one row of the list of people. Each reader raises OptionError with the column and the remedy.

A cell is text from a CSV file, or any value of a dictionary. Directory services give even single values as lists.
"""

from __future__ import annotations

import datetime
import re
import unicodedata

from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery.export_profiles import PROFILES
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._items import purpose_names
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._people import staff_dates

DEFAULT_PROFILE = "windows"
#: An ID is part of file names.
_MAX_ID_BYTES = 64
#: The limit of a key owner's name.
_MAX_NAME_LENGTH = 200
#: RFC 5321 section 4.5.3.1.3.
_MAX_ADDRESS_LENGTH = 254
_MAX_VALUES = 50
#: What a spreadsheet makes of a long number, or of one with a number format.
_FORMATTED_NUMBER = re.compile(r"\d+([.,]\d+)?e[+-]\d+|\d+[.,]\d+e\d+|\d+[.,]0{1,2}", re.IGNORECASE)
_FORMULA_ERROR = re.compile(r"#(N/A|NV|NAME\?|[A-Z/0]+!|#+)")
#: An address with a display name, as mail programs copy it.
_NAMED_ADDRESS = re.compile(r"(?<![^,;\s])[^<>@;]{0,200}<([^<>]*)>|<([^<>]*)>")
_ADDRESS_PREFIX = re.compile(r"^(mailto|smtp):", re.IGNORECASE)


def list_values(cell: object) -> list[object]:
    """Return the values in a cell, without empty ones."""
    values = cell if isinstance(cell, (list, tuple)) else [cell]
    return [value for value in values if value is not None and str(value).strip()]


def read_id(cell: object) -> str:
    """Return the ID, which is the owner of the person's keys."""
    text = _read_single("id", cell)
    if not text:
        raise OptionError("id: it is empty; give the person an ID that never changes, or remove the row")
    if _FORMATTED_NUMBER.fullmatch(text):
        raise OptionError(f"id: a spreadsheet has turned it into {text}; format the column as text, and enter it again")
    if "," in text or not text.isprintable() or len(text.encode()) > _MAX_ID_BYTES:
        raise OptionError(f"id: {text!r} must have at most {_MAX_ID_BYTES} bytes, and no comma or invisible character")
    return text


def read_name(cell: object) -> str:
    """Return the name, which may be empty."""
    return _read_single("name", cell)


def read_addresses(cell: object) -> tuple[str, ...]:
    """Return the distinct addresses, in the form that certificates have."""
    words = []
    for text in _read_texts("email", cell):
        words += re.findall(r"[^,;|\s]+", _NAMED_ADDRESS.sub(r" \1\2 ", text))
    _check_count("email", words)

    addresses: dict[str, str] = {}
    invalid = []
    for word in words:
        address = purpose_names.parse_address(_ADDRESS_PREFIX.sub("", word))
        if address and "." in address.value.partition("@")[2] and len(address.value) <= _MAX_ADDRESS_LENGTH:
            addresses.setdefault(address.value.lower(), address.value)
        else:
            invalid.append(repr(word[:_MAX_ADDRESS_LENGTH]))
    if invalid:
        raise OptionError(
            f"email: a certificate cannot have {', '.join(invalid)}; write name@example.com, with only ASCII before "
            "the @, and separate addresses with semicolons"
        )
    return tuple(addresses.values())


def read_left(cell: object) -> datetime.date | None:
    """Return the date of the departure, if there is one."""
    text = _read_single("left", cell)
    return staff_dates.parse(text) if text else None


def read_former_owners(cell: object) -> tuple[str, ...]:
    """Return the distinct owners. Commas separate them only in a text without semicolons, since a name may have one."""
    parts = _read_texts("former_owners", cell)
    if isinstance(cell, str):
        parts = re.split("[;\r\n]" if ";" in cell else "[,\r\n]", "".join(parts))
    owners = [part.strip() for part in parts if part.strip()]
    _check_count("former_owners", owners)
    for owner in owners:
        _check_text("former_owners", owner)
        if owner.count("@") > 1:
            raise OptionError(f"former_owners: {owner!r} has several addresses; separate them with semicolons")
    return tuple(dict.fromkeys(owners))


def read_profile(cell: object) -> str:
    """Return the name of the PKCS#12 profile."""
    text = _read_single("profile", cell)
    profile = text.lower() or DEFAULT_PROFILE
    if profile not in PROFILES:
        raise OptionError(
            f"profile: {text!r} is not one of {', '.join(PROFILES)}; correct it, or rename the column if it is not "
            "about PKCS#12 files"
        )
    return profile


def _read_single(column: str, cell: object) -> str:
    """Return a cell's only value with single spaces, or an empty string."""
    texts = _read_texts(column, cell)
    if len(texts) > 1:
        raise OptionError(f"{column}: it has {len(texts)} values; give one")
    text = "".join(texts)
    _check_text(column, text)
    return " ".join(text.split())


def _read_texts(column: str, cell: object) -> list[str]:
    texts = []
    for value in list_values(cell):
        is_date = column == "left" and isinstance(value, datetime.date)
        if isinstance(value, bool) or not (is_date or isinstance(value, (str, int))):
            remedy = "give a date, or no value" if column == "left" else "put it in quotes"
            raise OptionError(f"{column}: {str(value)[:80]!r} is not text; {remedy}")
        text = unicodedata.normalize("NFC", str(value)).strip()
        if _FORMULA_ERROR.fullmatch(text):
            raise OptionError(f"{column}: it has the spreadsheet's error {text}; correct the cell")
        texts.append(text)
    return texts


def _check_text(column: str, text: str) -> None:
    if len(text) > _MAX_NAME_LENGTH:
        raise OptionError(f"{column}: it has more than {_MAX_NAME_LENGTH} characters; shorten it")
    if escape_controls(text) != text:
        raise OptionError(f"{column}: {text!r} has a line break or another control character; remove that")
    if "\ufffd" in text:
        raise OptionError(f"{column}: {text!r} has lost a character; correct it, and save the list as CSV UTF-8")


def _check_count(column: str, values: list[str]) -> None:
    if len(values) > _MAX_VALUES:
        raise OptionError(f"{column}: it has {len(values)} values; give at most {_MAX_VALUES}")
