# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The values of the option ``format`` that state how an application stores its key, and how recovery writes it.

The item's options come first. The vault's note of a file's form fills in what they leave open. It is not signed, so it
chooses only an encoding: it never removes a passphrase, and never selects weaker ciphers than the default.

An age identity file is a store of its own (age_locations.py).
"""

from __future__ import annotations

import posixpath
from collections.abc import Mapping

from ..._protocol.common import FileForm
from ..errors import OptionError
from ..remedies import offer

DER = "der"
COMBINED = "combined"
PKCS12 = "pkcs12"
#: The formats that only an item with ``match`` can declare.
FOR_MATCHES = (DER, COMBINED, PKCS12)
#: The formats whose files also have the key's certificate.
WITH_CERTIFICATE = (COMBINED, PKCS12)
#: The encodings of a ``FileForm`` are PKCS12, DER and PEM for PKCS#8, and the two of PKCS#1 and SEC1.
PEM = "pem"
TRADITIONAL_DER = "traditional-der"
TRADITIONAL_PEM = "traditional-pem"
#: The profile of a keystore with triple DES and SHA-1 (_lifecycle/pkcs12/export_profiles.py), and of encrypted PKCS#1
#: or SEC1, which derives its key with MD5.
LEGACY = "legacy"
#: The endings of the names with which a new file for a key and its certificate is a keystore.
KEYSTORE_SUFFIXES = (".p12", ".pfx", ".pkcs12", ".jks", ".keystore")


def read(item: Mapping[str, object]) -> str:
    """Return the ``format`` of an item that no module has validated yet, in its standard spelling; or ""."""
    return str(item.get("format") or "").lower()


def waives_passphrase(item: Mapping[str, object]) -> bool:
    """Return whether an item states with an empty ``passphrase`` that its key is unencrypted. No keystore can be."""
    if item.get("passphrase") != "":
        return False
    return read(item) != PKCS12 and not str(item.get("key")).lower().endswith(KEYSTORE_SUFFIXES)


def check_declared(item: Mapping[str, object]) -> None:
    """Raise OptionError if a declared item has a ``format``, ``alias`` or ``profile`` that does not apply to it."""
    if read(item) in FOR_MATCHES and item.get("match") is None:
        remedy = offer("give the directory as key, and the file's name as match", "correct")
        raise OptionError(f"format: {item['format']} applies only with match", remedy)
    check_keystore_options(item)


def check_keystore_options(item: Mapping[str, object]) -> None:
    """Raise OptionError if an item has a ``profile`` without effect, or an ``alias`` that cannot be written."""
    may_be_keystore = read(item) == PKCS12 or _is_own_certificate(item)
    is_legacy_pem = item.get("profile") == LEGACY and read(item) in ("", COMBINED)
    if item.get("profile") is not None and not (may_be_keystore or is_legacy_pem):
        remedy = offer("set format: pkcs12, or leave it out", "correct")
        raise OptionError("profile: it applies only to a keystore, and legacy also to a PEM file", remedy)
    if item.get("alias") is None:
        return
    if read(item) != PKCS12:
        raise OptionError("alias: it applies only with format: pkcs12", offer("set that, or leave it out", "correct"))
    alias = str(item["alias"])
    if not alias or not alias.isprintable():
        raise OptionError("alias: it must be printable text", offer("copy it from keytool -list", "correct"))


def _is_own_certificate(item: Mapping[str, object]) -> bool:
    return posixpath.normpath(str(item.get("certificate"))) == posixpath.normpath(str(item.get("key")))


def choose_alias(path: str, declared: str | None, form: FileForm | None = None) -> str:
    """Return the key's alias in a new keystore: the declared one, its former one, or the file's name without suffix."""
    former = form["alias"] if form and form["alias"].isprintable() else ""
    return declared or former or posixpath.splitext(posixpath.basename(path))[0]


def choose_profile(declared: str | None, form: FileForm | None) -> str:
    """Return the profile of a recovered keystore. Its former one counts only if that is stronger than the default."""
    return declared or ("modern" if form and form["profile"] == "modern" else "windows")
