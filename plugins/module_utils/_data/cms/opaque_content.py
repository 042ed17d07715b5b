# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is inside of a signed or compressed message (RFC 5652 section 5.1, RFC 3274), where mails may be encrypted."""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import ber_walk, messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, DataTooLarge, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der

_UNWRAPPED: ContextVar[bool] = ContextVar("signatures_unwrapped", default=False)
#: Mail servers take no larger mails.
_MOST = 128 << 20


@contextmanager
def unwrapped(wanted: bool) -> Iterator[None]:
    """Within it, opaque signatures in what was decrypted give way to what was signed, when that is wanted."""
    token = _UNWRAPPED.set(wanted)
    try:
        yield
    finally:
        _UNWRAPPED.reset(token)


def are_unwrapped() -> bool:
    """Whether they do."""
    return _UNWRAPPED.get()


def content_of(message: Any, kind: bytes) -> bytes | None:
    """The content, as a message again where it is one; None when it is elsewhere.

    Args:
        message: a message.
        kind: its type, signed or compressed.

    Raises:
        DataDamaged, DataTooLarge: what is compressed cannot be read.
    """
    encapsulated = _read_content(message)
    if encapsulated is None:
        return None
    inner, content = encapsulated
    if kind == messages.COMPRESSED_DATA:
        content = _decompress(content)
    return messages.wrap(content, inner)


def _read_content(message: Any) -> tuple[bytes, bytes] | None:
    """The type of the content, and the content: those of the last SEQUENCE in either message."""
    dummy, start, stop, dummy = ber_walk.read_element(message, 0, len(message))
    explicit = list(ber_walk.walk_children(message, start, stop))[1]
    inside = ber_walk.read_element(message, explicit[1], explicit[2])
    try:
        content_info = [
            child for child in ber_walk.walk_children(message, inside[1], inside[2]) if child[0] == der.SEQUENCE
        ][-1]
        kind, content = list(ber_walk.walk_children(message, content_info[1], content_info[2]))[:2]
        octets = ber_walk.read_octets(message, ber_walk.read_element(message, content[1], content[2]))
        return bytes(message[kind[1] - 2 : kind[2]]), b"".join(octets)
    except (IndexError, ValueError, FormatError):
        return None


def _decompress(content: bytes) -> bytes:
    work = zlib.decompressobj()
    try:
        result = work.decompress(content, _MOST)
    except zlib.error as error:
        raise DataDamaged("the compressed content of the message is truncated or altered") from error
    if work.unconsumed_tail:
        raise DataTooLarge("the compressed content of the message exceeds the size limit")
    if not work.eof:
        raise DataDamaged("the compressed content of the message is truncated")
    return result
