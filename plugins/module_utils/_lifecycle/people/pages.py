# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the printable page that gives a person the password of their file.

Text from the list, the firm or a certificate cannot begin a line, so scripts can rely on the lines from ``For:`` to
``Password:``. The page ends with a form feed, so that each of several pages is printed on a sheet of its own.
"""

from __future__ import annotations

import hashlib
import textwrap
from collections.abc import Sequence

from ..._base.formats.serial_numbers import SerialNumber
from ..._pki.discovery import describe
from ..._pki.usage import usages
from ..._protocol._people_keys import PageText
from ..pkcs12 import key_certificates
from . import page_steps
from .packed_keys import CheckedKey


def render(text: PageText, keys: Sequence[CheckedKey], password: str) -> bytes:
    """Return a page in UTF-8."""
    lines = ["Your keys", "", f"For:      {text['name']}", f"ID:       {text['id']}"]
    lines += [f"Address:  {address}" for address in text["addresses"]]
    lines += [f"File:     {name}" for name in text["file_names"]]
    lines += ["", f"Password: {password}"]

    current = _list_current(text, keys)
    uses = {"signing" if key.usage in usages.SIGNING else "encryption" for key in current if key.is_for_mail}
    contents = page_steps.Contents(
        uses=sorted(uses, reverse=True),
        is_for_mail=any(key.is_for_mail for key in keys),
        has_one_key_per_file=len(text["file_names"]) == len(keys),
    )
    own_steps = [f"  {line.expandtabs()}".rstrip() for line in text["own_steps"].rstrip().splitlines()]
    sections = [
        textwrap.wrap(_introduce(text, contents), page_steps.WIDTH),
        _format_certificates(text, keys),
        _format_roots(text, keys),
        own_steps or page_steps.format_lines(contents),
    ]
    for section in filter(None, sections):
        lines += ["", *section]
    return "\n".join(map(to_plain_line, lines)).encode("utf-8") + b"\n\f"


def list_without_root(text: PageText, keys: Sequence[CheckedKey]) -> list[CheckedKey]:
    """Return the keys that need a trusted root which the page cannot name. Old mail opens without one."""
    return [key for key in _list_current(text, keys) if key.root is None]


def _list_current(text: PageText, keys: Sequence[CheckedKey]) -> list[CheckedKey]:
    return [key for key in keys if key.certificates and key.key.facts.key_id in text["current_key_ids"]]


def _introduce(text: PageText, contents: page_steps.Contents) -> str:
    keys = "decryption keys, which open old mail and files" if text["is_history"] else "new keys"
    files = "every file" if len(text["file_names"]) > 1 else "the file"
    devices = "your added device only" if text["is_for_added_device"] else "each of your devices"
    sentences = [f"These are your {keys}. Import {files} on {devices}, and type the password with its hyphens."]
    if text["is_for_added_device"] and not text["is_history"]:
        sentences.append("Your decryption keys, if you have any, follow with a page of their own.")
    if text["is_after_loss"] and "encryption" in contents.uses:
        if "signing" in contents.uses:
            sentences.append("After the steps below, send your colleagues a signed message.")
        else:
            sentences.append("Ask your colleagues to replace your certificate with the one in the address book.")
        sentences.append("Until then, they may still encrypt to your lost device.")
        if not text["is_history"]:
            sentences.append("Your keys for old mail follow.")
    return " ".join(sentences)


def _format_certificates(text: PageText, keys: Sequence[CheckedKey]) -> list[str]:
    """Identify certificates by serial number, since NSS shows a renewed one under the former one's friendly name."""
    current = _list_current(text, keys)
    if not current:
        return []
    lines = ["Select by serial number: programs may suggest a wrong one, or mislabel it."]
    for key in current:
        description = describe.describe_certificate(key.certificates[0])
        use = f"{key.use} of mail" if key.is_for_mail else key.use
        expiry = (description["not_after"] or "").partition("T")[0]
        lines.append(f"  Certificate for {use}, valid until {expiry}")
        lines.append(f"    Serial   {_format_bytes(SerialNumber.parse(description['serial']).encode())}")
        if len(text["file_names"]) > 1:
            lines.append(f"    In       {text['file_names'][keys.index(key)]}")
    return lines


def _format_roots(text: PageText, keys: Sequence[CheckedKey]) -> list[str]:
    lines = []
    for root in key_certificates.parse_all(key.root for key in keys if key.root):
        fingerprint = hashlib.sha256(root.der).digest()
        thumbprint = hashlib.sha1(root.der, usedforsecurity=False).digest()  # Windows shows no other when it asks
        lines += [
            "Trust this root certificate, but only if its fingerprint matches.",
            f"  {describe.describe_certificate(root)['subject']}",
            f"    SHA-256  {_format_bytes(fingerprint[:16])}:",
            f"             {_format_bytes(fingerprint[16:])}",
            f"    SHA-1    {_format_bytes(thumbprint)}",
        ]
    if not lines or list_without_root(text, keys):
        lines += [
            "If your device does not trust the root of a certificate, ask your help desk",
            "for that root and its fingerprint. Import it, and trust it if they match.",
        ]
    return lines


def _format_bytes(value: bytes) -> str:
    return value.hex(":").upper()


def to_plain_line(text: str) -> str:
    """Return a text with spaces for line breaks, and for the characters that control a printer or terminal."""
    return "".join(character if character.isprintable() else " " for character in text)
