# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extract the content of signed or compressed CMS messages (RFC 5652 section 5.1, RFC 3274), which may be encrypted."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from ...._base.errors import DataDamaged, DataTooLarge, FormatError
from ...._pki.keys import der
from . import ber_walk, messages
from .ber_walk import Buffer

_REMOVE_SIGNATURES: ContextVar[bool] = ContextVar("signatures_unwrapped", default=False)
#: The limit for decompressed content, in bytes. Mail servers accept no larger emails.
_MAX_DECOMPRESSED_SIZE = 128 << 20


@contextmanager
def set_signature_removal(enabled: bool) -> Iterator[None]:
    """Set, for this context, whether opaque S/MIME signatures in decrypted email are replaced by the signed content."""
    token = _REMOVE_SIGNATURES.set(enabled)
    try:
        yield
    finally:
        _REMOVE_SIGNATURES.reset(token)


def is_signature_removal_enabled() -> bool:
    """Return whether opaque S/MIME signatures in decrypted email are to be replaced by the signed content."""
    return _REMOVE_SIGNATURES.get()


def extract_content(message: Buffer, message_type: bytes) -> bytes | None:
    """Return the content of a SignedData or CompressedData message, or None if it is detached or cannot be found.

    Content that is itself a CMS structure is returned in a ContentInfo.

    Raises:
        DataDamaged, DataTooLarge: The compressed content is malformed or too large.
    """
    encapsulated = _read_encapsulated_content(message)
    if encapsulated is None:
        return None

    content_type, content = encapsulated
    if message_type == messages.COMPRESSED_DATA:
        content = _decompress(content)
    return messages.wrap_in_content_info(content, content_type)


def find_fields(message: Buffer) -> tuple[int, int]:
    """Return the offsets between which the fields of a SignedData or CompressedData message are stored.

    Raises:
        IndexError: The ContentInfo has no content.
    """
    _tag, start, stop, _end = ber_walk.read_element(message, 0, len(message))
    content_info_fields = list(ber_walk.walk_children(message, start, stop))
    _tag, start, stop, _end = content_info_fields[1]  # the explicit tag around the content
    _tag, start, stop, _end = ber_walk.read_element(message, start, stop)
    return start, stop


def _read_encapsulated_content(message: Buffer) -> tuple[bytes, bytes] | None:
    """Return the content type and content in a message's EncapsulatedContentInfo, or None if there is no content."""
    start, stop = find_fields(message)
    try:
        # In both SignedData and CompressedData, the EncapsulatedContentInfo is the last field with the tag SEQUENCE.
        sequences = [field for field in ber_walk.walk_children(message, start, stop) if field[0] == der.SEQUENCE]
        _tag, start, stop, _end = sequences[-1]
        type_field, content_field = list(ber_walk.walk_children(message, start, stop))[:2]

        _tag, start, stop, _end = content_field
        octet_string = ber_walk.read_element(message, start, stop)
        pieces = ber_walk.read_octet_string(message, octet_string)

        _tag, start, stop, _end = type_field
        content_type = bytes(message[start - 2 : stop])  # with its tag and length
        return content_type, b"".join(pieces)
    except (IndexError, ValueError, FormatError):
        return None


def _decompress(compressed: bytes) -> bytes:
    """Decompress a complete zlib stream, and raise DataTooLarge if the result exceeds the size limit."""
    decompressor = zlib.decompressobj()
    try:
        content = decompressor.decompress(compressed, _MAX_DECOMPRESSED_SIZE)
    except zlib.error as error:
        raise DataDamaged("the compressed content of the message is truncated or altered") from error
    if decompressor.unconsumed_tail:
        raise DataTooLarge("the compressed content of the message exceeds the size limit")
    if not decompressor.eof:
        raise DataDamaged("the compressed content of the message is truncated")
    return content
