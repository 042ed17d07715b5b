# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""PEM (RFC 7468) as people really save it: the one reader for keys, certificates, requests and bundles.

Text may surround the blocks. A file may come from Windows or PowerShell (byte-order mark, UTF-16, other line ends), and
a block out of YAML, JSON or a chat (indented, with ``\\n`` for line ends, or all on one line). What is still no PEM is
refused with its cause (pem_causes.py). No content gets into a message.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Union

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der

#: Labels of RFC 7468, and the older ones that OpenSSL still reads.
CERTIFICATE = ("CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE")
REQUEST = ("CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST")
PUBLIC_KEY = ("PUBLIC KEY",)

_MARK = b"-----BEGIN "
_BEGIN = re.compile(rb"-----BEGIN ([A-Z0-9 .#]{1,60})-----")
_LINE_END = re.compile(rb"\r*\n|\r")
_HEADER = re.compile(rb"[A-Za-z-]+:[^\n]*\n(?:[ \t][^\n]*\n)*")
_INDENTED = re.compile(rb"\s*\n[ \t]+\S")

#: What options have, and what files hold.
Text = Union[str, bytes]


@dataclass(frozen=True)
class Piece:
    """One block of any label.

    Attributes:
        label: of the block, for example ``PRIVATE KEY``.
        body: what is between its first and its last line.
        whole: False when it has no last line; then it goes up to the next block or the end.
    """

    label: str
    body: bytes = field(repr=False)
    whole: bool = True

    @property
    def headers(self) -> bytes:
        """The lines of RFC 1421 before the base64."""
        return self._split()[0]

    @property
    def content(self) -> bytes:
        """The decoded block.

        Raises:
            FormatError: it is cut off, or no base64.
        """
        if not self.whole:
            raise FormatError(f"a PEM block is truncated: its last line, -----END {self.label}-----, is missing")

        _headers, text = self._split()
        try:
            return base64.b64decode(b"".join(text.split()), validate=True)
        except (ValueError, binascii.Error) as error:
            # Not at the top: most files are PEM as it should be.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem_causes

            raise FormatError(f"the PEM block is not base64{pem_causes.explain_body(self.body)}") from error

    def _split(self) -> tuple[bytes, bytes]:
        text = self.body.lstrip()
        headers = b""
        while match := _HEADER.match(text):
            lines = [line.rstrip() + b"\n" for line in match.group().splitlines() if line.strip()]
            headers += b"".join(lines)
            text = text[match.end() :]
        return headers, text


@dataclass(frozen=True)
class Block:
    """The block with the private key.

    Attributes:
        label: of the block, for example ``PRIVATE KEY``.
        text: the block alone, as every library reads it.
        encrypted: it has a header that says so (RFC 1421; traditional keys only).
        content: decoded.
        others: labels of the other blocks in the file.
    """

    label: str
    text: bytes = field(repr=False)
    encrypted: bool
    content: bytes = field(repr=False)
    others: tuple[str, ...]


def remove_nuls(data: Text) -> bytes:
    """The text as ASCII has it, whatever wrote it: in UTF-16 it is the same with NULs between."""
    if isinstance(data, str):
        # Lookups return invalid UTF-8 as surrogates. Only byte-order marks and text around the blocks are lost.
        data = data.encode("utf-8", "replace")
    if b"\0" in data:
        data = data.replace(b"\0", b"")
    if b"\r" in data:
        data = _LINE_END.sub(b"\n", data)
    return data


def looks_like_pem(data: Text) -> bool:
    """Whether it is to be read as PEM and not as DER."""
    return _MARK in remove_nuls(data)


def names_private_key(data: Text) -> bool:
    """Whether a block in it is called a private key, whole or not."""
    return b"PRIVATE KEY-----" in remove_nuls(data)


def split(data: Text) -> Iterator[Piece]:
    """The blocks in the order of the file; in one pass, whatever the bytes are."""
    data = remove_nuls(data)
    begin = _BEGIN.search(data)
    while begin:
        label = begin.group(1)
        following = _BEGIN.search(data, begin.end())
        stop = following.start() if following else len(data)
        end = data.find(b"-----END " + label + b"-----", begin.end(), stop)
        is_complete = end >= 0
        if not is_complete:
            end = stop
        yield Piece(label.decode("ascii"), _join_lines(data[begin.end() : end]), is_complete)
        begin = following


def read_contents(data: Text, labels: tuple[str, ...]) -> list[bytes]:
    """The DER of every block with one of these labels.

    Raises:
        FormatError: there is none, or one cannot be read; the message says why.
    """
    data = remove_nuls(data)
    # What follows in a TRUSTED CERTIFICATE are OpenSSL's settings.
    blocks = [der.read_first(piece.content).whole for piece in split(data) if piece.label in labels]
    if not blocks:
        raise FormatError(explain_none(data, labels[0]))
    return blocks


def explain_none(data: bytes, label: str) -> str:
    """Why a text has no block with this label; a sentence about the text."""
    # Not at the top: most files have what is looked for.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem_causes

    return pem_causes.explain_none(data, label)


def read_only(data: Text, labels: tuple[str, ...]) -> bytes:
    """The DER of the one block, which has one of these labels.

    Raises:
        FormatError: there is none, or another one beside it, or it cannot be read; the message says why.
    """
    blocks = read_contents(data, labels)
    if remove_nuls(data).count(_MARK) != 1:
        raise FormatError("it contains several PEM blocks")
    return blocks[0]


def read_private_key_block(data: bytes) -> Block:
    """The one private key in a PEM file.

    Raises:
        FormatError: there is none, or several, or something in the file is cut off or damaged.
    """
    data = remove_nuls(data)
    blocks = list(split(data))
    if not all(block.whole for block in blocks) or len(blocks) != data.count(_MARK):
        raise FormatError("a PEM block is truncated")

    keys = [block for block in blocks if block.label.endswith("PRIVATE KEY")]
    if len(keys) > 1:
        raise FormatError("the file holds several private keys")
    if not keys:
        labels = ", ".join(block.label for block in blocks[:9])
        raise FormatError(f"the file holds no private key, only {labels}")

    key = keys[0]
    others = tuple(block.label for block in blocks if block.label != key.label)
    text = write(key.label, key.content, key.headers)
    return Block(key.label, text, b"ENCRYPTED" in key.headers, key.content, others)


def write(label: str, content: bytes, headers: bytes = b"") -> bytes:
    """One PEM block."""
    text = base64.b64encode(content)
    name = label.encode("ascii")

    lines = [b"-----BEGIN " + name + b"-----"]
    if headers:
        lines.append(headers)
    for start in range(0, len(text), 64):
        lines.append(text[start : start + 64])
    lines.append(b"-----END " + name + b"-----")
    return b"\n".join(lines) + b"\n"


def _join_lines(body: bytes) -> bytes:
    """The lines of a block that stands in a string of JSON or YAML, or is indented."""
    if b"\\n" in body:
        body = body.replace(b"\\r", b"").replace(b"\\n", b"\n")
    if _INDENTED.match(body):
        body = b"\n".join(line.strip() for line in body.split(b"\n"))
    return body
