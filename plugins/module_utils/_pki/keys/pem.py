# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write PEM (RFC 7468). This is the only PEM reader for keys, certificates, CSRs and bundles.

Text may surround the blocks. A file may come from Windows or PowerShell (byte-order mark, UTF-16, other line endings),
and a block from YAML, JSON or a chat (indented, with escaped line breaks, or all on one line). Anything else is refused
with its cause (pem_causes.py). No content appears in a message.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Union

from ..._base.errors import FormatError
from . import der

#: Labels of RFC 7468, and the older ones that OpenSSL still reads.
CERTIFICATE = ("CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE")
CSR = ("CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST")
PUBLIC_KEY = ("PUBLIC KEY",)

_BEGIN_MARKER = b"-----BEGIN "
_BEGIN = re.compile(rb"-----BEGIN ([A-Z0-9 .#]{1,60})-----")
_LINE_END = re.compile(rb"\r*\n|\r")
_HEADER = re.compile(rb"[A-Za-z-]+:[^\n]*\n(?:[ \t][^\n]*\n)*")
_INDENTED = re.compile(rb"\s*\n[ \t]+\S")

#: An option's value or a file's content.
Text = Union[str, bytes]


@dataclass(frozen=True)
class RawBlock:
    """A PEM block with any label.

    Attributes:
        body: The text between the BEGIN and END lines.
        is_complete: False if the END line is missing; the body then extends to the next block or the end of the text.
    """

    label: str
    body: bytes = field(repr=False)
    is_complete: bool = True

    @property
    def headers(self) -> bytes:
        """The RFC 1421 header lines before the base64."""
        return self._split()[0]

    @property
    def content(self) -> bytes:
        """The decoded block. Raises FormatError if it is truncated or not valid base64."""
        if not self.is_complete:
            raise FormatError(f"a PEM block is truncated: its last line, -----END {self.label}-----, is missing")

        _headers, text = self._split()
        try:
            return base64.b64decode(b"".join(text.split()), validate=True)
        except (ValueError, binascii.Error) as error:
            # Imported lazily: most files are valid.
            from . import pem_causes

            raise FormatError(f"the PEM block is not base64{pem_causes.explain_invalid_base64(self.body)}") from error

    def _split(self) -> tuple[bytes, bytes]:
        """Return the PEM block's header lines and its base64 text."""
        text = self.body.lstrip()
        headers = b""
        while match := _HEADER.match(text):
            lines = [line.rstrip() + b"\n" for line in match.group().splitlines() if line.strip()]
            headers += b"".join(lines)
            text = text[match.end() :]
        return headers, text


@dataclass(frozen=True)
class PrivateKeyBlock:
    """The private key block of a PEM file.

    Attributes:
        text: The block alone, normalized so that every library reads it.
        encrypted: Whether an RFC 1421 header marks it as encrypted (traditional keys only).
        content: The decoded block.
        other_labels: The labels of the file's other blocks.
    """

    label: str
    text: bytes = field(repr=False)
    encrypted: bool
    content: bytes = field(repr=False)
    other_labels: tuple[str, ...]


def normalize_text(data: Text) -> bytes:
    """Return the text as bytes with Unix line endings and without NULs, which turns UTF-16 PEM into ASCII."""
    if isinstance(data, str):
        # Lookups return invalid UTF-8 as surrogates. Only byte-order marks and text around the blocks are lost.
        data = data.encode("utf-8", "replace")
    if b"\0" in data:
        data = data.replace(b"\0", b"")
    if b"\r" in data:
        data = _LINE_END.sub(b"\n", data)
    return data


def looks_like_pem(data: Text) -> bool:
    """Return whether the data contains a BEGIN line, and so is read as PEM rather than DER."""
    return _BEGIN_MARKER in normalize_text(data)


def has_private_key_label(data: Text) -> bool:
    """Return whether the text has a PEM block, complete or not, that is labelled as a private key."""
    return b"PRIVATE KEY-----" in normalize_text(data)


def split(data: Text) -> Iterator[RawBlock]:
    """Yield the PEM blocks in order, in a single pass for any input."""
    data = normalize_text(data)
    begin = _BEGIN.search(data)
    while begin:
        label = begin.group(1)
        following = _BEGIN.search(data, begin.end())
        stop = following.start() if following else len(data)
        end = data.find(b"-----END " + label + b"-----", begin.end(), stop)
        is_complete = end >= 0
        if not is_complete:
            end = stop
        yield RawBlock(label.decode("ascii"), _unescape_body(data[begin.end() : end]), is_complete)
        begin = following


def read_contents(data: Text, labels: tuple[str, ...]) -> list[bytes]:
    """Return the DER of every PEM block with one of these labels.

    Raises:
        FormatError: There is no such block, or one is malformed.
    """
    data = normalize_text(data)
    # In a TRUSTED CERTIFICATE, OpenSSL's trust settings follow the first element.
    blocks = [der.read_first(piece.content).whole for piece in split(data) if piece.label in labels]
    if not blocks:
        raise FormatError(explain_missing_block(data, labels[0]))
    return blocks


def explain_missing_block(data: bytes, label: str) -> str:
    """Return a sentence that explains why a text has no PEM block with this label."""
    # Imported lazily: most files are valid.
    from . import pem_causes

    return pem_causes.explain_missing_block(data, label)


def read_single_block(data: Text, labels: tuple[str, ...]) -> bytes:
    """Return the DER of a text's only PEM block, which must have one of these labels.

    Raises:
        FormatError: The block is missing or malformed, or there are several.
    """
    blocks = read_contents(data, labels)
    if normalize_text(data).count(_BEGIN_MARKER) != 1:
        raise FormatError("it contains several PEM blocks")
    return blocks[0]


def read_private_key_block(data: bytes) -> PrivateKeyBlock:
    """Return the only private key block of a PEM file.

    Raises:
        FormatError: The file has no private key or several, or is truncated or damaged.
    """
    data = normalize_text(data)
    blocks = list(split(data))
    if not all(block.is_complete for block in blocks) or len(blocks) != data.count(_BEGIN_MARKER):
        raise FormatError("a PEM block is truncated")

    keys = [block for block in blocks if block.label.endswith("PRIVATE KEY")]
    if len(keys) > 1:
        raise FormatError("the file holds several private keys")
    if not keys:
        labels = ", ".join(block.label for block in blocks[:9])
        raise FormatError(f"the file holds no private key, only {labels}")

    key = keys[0]
    if key.label == "TSS2 PRIVATE KEY":
        raise FormatError("it is bound to a TPM, and cannot be archived or managed as a file; remove its item")
    others = tuple(block.label for block in blocks if block.label != key.label)
    text = write(key.label, key.content, key.headers)
    return PrivateKeyBlock(key.label, text, b"ENCRYPTED" in key.headers, key.content, others)


def write(label: str, content: bytes, headers: bytes = b"") -> bytes:
    """Encode one PEM block."""
    text = base64.b64encode(content)
    name = label.encode("ascii")

    lines = [b"-----BEGIN " + name + b"-----"]
    if headers:
        lines.append(headers)
    for start in range(0, len(text), 64):
        lines.append(text[start : start + 64])
    lines.append(b"-----END " + name + b"-----")
    return b"\n".join(lines) + b"\n"


def _unescape_body(body: bytes) -> bytes:
    """Undo the escaped line breaks and the indentation of a PEM body that was embedded in JSON or YAML."""
    if b"\\n" in body:
        body = body.replace(b"\\r", b"").replace(b"\\n", b"\n")
    if _INDENTED.match(body):
        body = b"\n".join(line.strip() for line in body.split(b"\n"))
    return body
