# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn decrypted content into a MIME entity, and merge it into the email that contained it.

The email keeps its own header, except for the fields that describe the body and those that the decrypted entity has
itself: an encrypted field is more trustworthy than one that could be altered in transit. Text that accompanied the
encrypted message, such as a gateway's footer, follows as a separate part, so that the entity keeps every byte.
"""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Sequence

from ...._base.errors import DataNotOpened
from ..cms import content_ciphers, messages
from . import mime

#: How many bytes of decrypted content without a MIME header must be text.
_SAMPLE_SIZE = 64


def parse_plaintext(content: bytes, content_type: bytes) -> tuple[bytes, mime.Entity]:
    """Return decrypted CMS content as the bytes of a MIME entity, adding a header if needed, and that entity parsed.

    Raises:
        DataNotOpened: The content is random bytes, which one in 256 wrong keys yields with a valid padding.
    """
    if content_type != messages.DATA:  # a signed message without a MIME entity around it
        content = wrap_message(messages.wrap_in_content_info(content, content_type), b"signed-data")
    entity = mime.parse_entity(content)
    if mime.has_content_header(entity, content):
        return content, entity

    if not mime.is_text(content[:_SAMPLE_SIZE]):
        raise DataNotOpened(content_ciphers.DECRYPTION_FAILED)
    if not mime.looks_like_entity(content):
        empty_header = b"\r\n" if b"\r\n" in content[:1000] else b"\n"
        content = empty_header + content
    return content, mime.parse_entity(content)


def wrap_message(message: bytes, smime_type: bytes) -> bytes:
    """Return a base64-encoded S/MIME part for a CMS message. ``smime_type`` is its kind, such as ``signed-data``."""
    type_field = b'Content-Type: application/pkcs7-mime; smime-type=%s; name="smime.p7m"\r\n' % smime_type
    body = base64.encodebytes(message).replace(b"\n", b"\r\n")
    return type_field + b"Content-Transfer-Encoding: base64\r\n\r\n" + body


def wrap_text(text: bytes) -> bytes:
    """Wrap text of unknown origin in a ``text/plain`` MIME entity."""
    return b"Content-Type: text/plain\r\n\r\n" + text


def merge_with_outer_header(
    outer: mime.Entity, decrypted: bytes, extra_parts: Sequence[bytes] = (), inner: mime.Entity | None = None
) -> bytes:
    """Return a decrypted MIME entity, preceded by the header fields of the encrypted entity that still apply.

    These are all fields except Content-* and those that the decrypted entity has itself. Received is always kept.

    Args:
        outer: The email or part that was encrypted.
        decrypted: The decrypted entity.
        extra_parts: Entities that accompanied the encrypted message. They follow the decrypted entity.
        inner: The result of parsing ``decrypted``, if the caller already has it.
    """
    if inner is None:
        inner = mime.parse_entity(decrypted)
    if extra_parts:
        decrypted = _build_multipart([decrypted, *extra_parts], inner)
        inner = mime.parse_entity(decrypted)

    inner_names = {field.name for field in inner.fields}
    kept_fields = []
    for field in outer.fields:
        if field.name.startswith(b"content-"):
            continue
        if field.name not in inner_names or field.name == b"received":
            kept_fields.append(field.lines)
    header = b"".join(kept_fields)

    # The kept fields get the same line endings as the decrypted entity.
    line_ending = b"\n"
    if decrypted[: len(inner.header) + 2].endswith(b"\r\n"):
        line_ending = b"\r\n"
    if header and not header.endswith(b"\n"):
        header += line_ending
    return header.replace(b"\r\n", b"\n").replace(b"\n", line_ending) + decrypted


def _build_multipart(parts: Sequence[bytes], first_entity: mime.Entity) -> bytes:
    """Build a ``multipart/mixed`` entity of these parts, with the first part's header fields other than Content-*."""
    header = b"".join(field.lines for field in first_entity.fields if not field.name.startswith(b"content-"))
    header = header.replace(b"\r\n", b"\n").replace(b"\n", b"\r\n")
    # No part can contain the boundary, because it is a hash of all of them.
    boundary = b"=_" + hashlib.sha256(b"".join(parts)).hexdigest()[:32].encode()

    pieces = [header, b'Content-Type: multipart/mixed; boundary="%s"\r\n\r\n' % boundary]
    for part in parts:
        pieces += [b"--%s\r\n" % boundary, part, b"\r\n"]
    pieces.append(b"--%s--\r\n" % boundary)
    return b"".join(pieces)
