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
from collections.abc import Collection
from typing import NamedTuple

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import csv_tables
from ....module_utils._base.formats.names import escape_controls
from ..._items import purpose_names
from . import mail_domains, staff_columns, staff_dates
from .profiles import PROFILES

#: ub-common-name (RFC 5280 appendix A.1). Some CAs count bytes.
MAX_COMMON_NAME_BYTES = 64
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
#: An entry of proxyAddresses that is not for mail. It may contain separators, so it ends only where another begins.
_OTHER_PROXY_ADDRESS = re.compile(
    r"(?<![^,;|\s])(x400|x500|sips?|spo|eum|ex|fax|ms|ccmail|notes|gwise):.*?"
    r"(?=[,;|\s]((?!dda:)\w+:|[^,;|\s=]+@)|$)",
    re.IGNORECASE | re.MULTILINE,
)
_UPN = re.compile(r"[^@\s,;:<>\\?]+@[\w-]+(\.[\w-]+)*")
_TRUE = ("true", "yes", "y", "1")
_FALSE = ("false", "no", "n", "0")
_PRESENT = ("active", "enabled", "leave", "on leave", "onboarding")
_GONE = ("inactive", "disabled", "deactivated", "suspended", "archived", "terminated", "retired", "left")
#: The flag ACCOUNTDISABLE of Active Directory's userAccountControl.
_ACCOUNT_DISABLED = 0x2
#: Export-Csv writes a question mark for a letter outside ASCII, and csvde the whole name in hexadecimal.
_LOST_LETTERS = re.compile(r"\?|X'[0-9a-fA-F]+'")
#: The signs that Windows-1252 has for letters of Central Europe, next to a letter.
_MISREAD_LETTERS = re.compile(r"[£¥³¹¼¾¯¿][^\W\d]|[^\W\d][£¥³¹¼¾¯¿]")


class Addresses(NamedTuple):
    """A row's ``valid`` addresses, the firm's ``own`` among them, and the ``outside`` ones, which may be invalid."""

    valid: tuple[str, ...]
    own: tuple[str, ...]
    outside: tuple[str, ...]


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


def read_name(*cells: object) -> str:
    """Return the name that these cells have together, which may be empty."""
    parts = [_read_single("name", cell) for cell in cells]
    name = _read_single("name", " ".join(parts))
    if _is_garbled(name):
        raise OptionError(
            f"name: {name!r} looks garbled, and a certificate would get it as it is; correct it, save the list as CSV "
            f"UTF-8 (Export-Csv -Encoding UTF8, csvde -u), and remove {staff_columns.ENCODING_OPTION} if that is set"
        )
    return name


def _is_garbled(name: str) -> bool:
    """Return whether a name has lost letters, or was once read as Windows-1252 although it had another encoding."""
    if _LOST_LETTERS.search(name) or _MISREAD_LETTERS.search(name):
        return True
    try:
        return name.encode("cp1252").decode("utf-8") != name
    except UnicodeError:
        return False


def read_addresses(*cells: object, domains: Collection[str] = ()) -> Addresses:
    """Return the distinct addresses, in the form that certificates have. One marked ``SMTP:`` is first."""
    texts = [text for cell in cells for text in _read_texts("email", cell)]
    words = []
    for text in texts:
        mail_entries = _OTHER_PROXY_ADDRESS.sub("", text)
        words += re.findall(r"[^,;|\s]+", _NAMED_ADDRESS.sub(r" \1\2 ", mail_entries))
    _check_count("email", words)
    words.sort(key=lambda word: not word.startswith("SMTP:"))

    addresses: dict[str, str] = {}
    invalid = []
    for word in words:
        address = purpose_names.parse_address(_ADDRESS_PREFIX.sub("", word))
        if address and "." in address.value.partition("@")[2] and len(address.value) <= _MAX_ADDRESS_LENGTH:
            addresses.setdefault(address.value.lower(), address.value)
        elif not mail_domains.is_outside(word, domains):
            invalid.append(repr(word[:_MAX_ADDRESS_LENGTH]))
    if invalid:
        raise OptionError(
            f"email: a certificate cannot have {', '.join(invalid)}; write name@example.com, with only ASCII before "
            "the @, and separate addresses with semicolons"
        )
    outside = {_ADDRESS_PREFIX.sub("", word).lower() for word in words if mail_domains.is_outside(word, domains)}
    valid = tuple(addresses.values())
    return Addresses(valid, mail_domains.select(valid, domains), tuple(sorted(outside)))


def read_left(cell: object, notations: Collection[staff_dates.Notation]) -> list[datetime.date]:
    """Return each date that the cell may mean."""
    text = _read_single("left", cell)
    return staff_dates.parse(text, notations) if text else []


def read_is_gone(column: str, cell: object, has_flags: bool) -> bool:
    """Return whether the column ``enabled`` or ``disabled`` shows a departure. userAccountControl ``has_flags``."""
    text = _read_single(column, [str(value) for value in list_values(cell)]).lower()
    if has_flags and text.isdecimal():
        return bool(int(text) & _ACCOUNT_DISABLED)
    gone, present = (_FALSE, _TRUE) if column == "enabled" else (_TRUE, (*_FALSE, ""))
    if text in (*gone, *_GONE):
        return True
    if text in (*present, *_PRESENT):
        return False
    raise OptionError(
        f"{column}: {text!r} does not say whether the person has left; write true, false, active or inactive"
    )


def read_upn(cell: object) -> str:
    """Return the user principal name, which may be empty."""
    text = _read_single("upn", cell)
    if text and not (_UPN.fullmatch(text) and text.isprintable()):
        raise OptionError(f"upn: {text!r} is not a user principal name; write user@domain, or leave it empty")
    return text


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
    """Return the name of the PKCS#12 profile; empty for the list's default."""
    text = _read_single("profile", cell)
    profile = text.lower()
    if profile and profile not in PROFILES:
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
        if csv_tables.is_unreadable(text):
            raise OptionError(csv_tables.explain_unreadable(f"{column}: it", staff_columns.ENCODING_OPTION))
        if _FORMULA_ERROR.fullmatch(text):
            raise OptionError(f"{column}: it has the spreadsheet's error {text}; correct the cell")
        texts.append(text)
    return texts


def _check_text(column: str, text: str) -> None:
    if len(text) > _MAX_NAME_LENGTH:
        raise OptionError(f"{column}: it has more than {_MAX_NAME_LENGTH} characters; shorten it")
    if escape_controls(text) != text:
        raise OptionError(f"{column}: {text!r} has a line break or another control character; remove that")


def _check_count(column: str, values: list[str]) -> None:
    if len(values) > _MAX_VALUES:
        raise OptionError(f"{column}: it has {len(values)} values; give at most {_MAX_VALUES}")
