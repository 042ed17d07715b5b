# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The values of the option ``format`` that state how an application stores its key, and how recovery writes it.

The format comes only from the inventory: the vault stores none. An age identity file is a store of its own
(age_locations.py), and without a format a key is recovered as PKCS#8 in PEM.
"""

from __future__ import annotations

import posixpath
from collections.abc import Mapping

from ..errors import OptionError
from ..remedies import offer

DER = "der"
COMBINED = "combined"
PKCS12 = "pkcs12"
#: The formats that only an item with ``match`` can declare.
FOR_MATCHES = (DER, COMBINED, PKCS12)
#: The formats whose files also have the key's certificate.
WITH_CERTIFICATE = (COMBINED, PKCS12)


def read(item: Mapping[str, object]) -> str:
    """Return the ``format`` of an item that no module has validated yet, in its standard spelling; or ""."""
    return str(item.get("format") or "").lower()


def check_declared(item: Mapping[str, object]) -> None:
    """Raise OptionError if an item that declares keys has a ``format`` or an ``alias`` that does not apply to it."""
    if read(item) in FOR_MATCHES and item.get("match") is None:
        remedy = offer("give the directory as key, and the file's name as match", "correct")
        raise OptionError(f"format: {item['format']} applies only with match", remedy)
    check_alias(item)


def check_alias(item: Mapping[str, object]) -> None:
    """Raise OptionError if an item has an ``alias`` that cannot be written."""
    if item.get("alias") is None:
        return
    if read(item) != PKCS12:
        raise OptionError("alias: it applies only with format: pkcs12", offer("set that, or leave it out", "correct"))
    alias = str(item["alias"])
    if not alias or not alias.isprintable():
        raise OptionError("alias: it must be printable text", offer("copy it from keytool -list", "correct"))


def choose_alias(path: str, declared: str | None) -> str:
    """Return the alias of the key in a new keystore: the declared one, or else the file's name without extension."""
    return declared or posixpath.splitext(posixpath.basename(path))[0]
