# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extract the text of a saved mail: the bodies of its MIME parts, and the text of HTML.

Parts are located with the collection's own parser, which takes linear time and does not recurse. A mail that exceeds
the limits on nesting or parts is refused as a whole, because its remainder could contain another reply.
"""

from __future__ import annotations

import email.message
import html
import itertools
import re
from collections.abc import Iterator

from ....module_utils._base.errors import FormatError
from ....module_utils._data_recovery.decryption.mail import mime

MAX_DEPTH = 24
MAX_PARTS = 10_000
_PLAIN_ENCODINGS = (b"", b"7bit", b"8bit", b"binary")
_TRANSFER_ENCODING_FIELD = re.compile(rb"(?im)^content-transfer-encoding:")
#: No tag contains a marker, so a stray ``<`` before a block and a ``>`` after it do not remove the block.
_TAG = re.compile(rb"<[A-Za-z/!](?:(?!KEYOPS)[^<>]){0,4000}>")
_CHARACTER_REFERENCE = re.compile(rb"&#?[A-Za-z0-9]{1,32};")


def is_mail(content: bytes) -> bool:
    """Return whether a file is a mail whose parts may have a transfer encoding."""
    return _TRANSFER_ENCODING_FIELD.search(content) is not None


def walk_bodies(mail: bytes) -> Iterator[bytes]:
    """Yield the decoded body of each MIME part, including those of attached mails.

    Raises:
        FormatError: The mail is nested too deeply, or has too many parts.
    """
    pending = [(mail.removeprefix(mime.BOM), 0)]
    part_count = 0
    while pending:
        content, depth = pending.pop()
        entity = mime.parse_entity(content)
        body = _decode_body(content, entity)
        children = _list_children(entity, body)
        if not children:
            yield body
            continue

        part_count += len(children)
        if depth == MAX_DEPTH:
            raise _build_limit_error(f"{MAX_DEPTH} levels of nested parts")
        if part_count > MAX_PARTS:
            raise _build_limit_error(f"{MAX_PARTS} parts")
        pending.extend((child, depth + 1) for child in reversed(children))


def _build_limit_error(limit: str) -> FormatError:
    return FormatError(f"it is a mail with more than {limit}. Save only the attachment, or have it sent again")


def _decode_body(content: bytes, entity: mime.Entity) -> bytes:
    """Return the body of a MIME part without its transfer encoding. Damage is left for the checksum to detect."""
    body = content[entity.body_offset :]
    encoding = mime.get_transfer_encoding(entity)
    if encoding in _PLAIN_ENCODINGS:
        return body

    message = email.message.Message()  # it also decodes uuencode
    message["Content-Transfer-Encoding"] = encoding.decode("ascii", "replace")
    message.set_payload(body.decode("ascii", "surrogateescape"))
    decoded = message.get_payload(decode=True)
    return decoded if isinstance(decoded, bytes) else body


def _list_children(entity: mime.Entity, body: bytes) -> list[bytes]:
    """Return the parts of a multipart body, up to one more than the limit, or the mail that the body consists of."""
    if entity.media_type.startswith(b"multipart/"):
        boundary = mime.find_boundary(body, len(body), entity._replace(body_offset=0))
        offsets = mime.find_parts(body, 0, len(body), boundary)
        return [body[start:end] for start, end in itertools.islice(offsets, MAX_PARTS + 1)]

    # Mail programs also attach a mail as a file of unknown type.
    if entity.media_type == b"message/rfc822" or mime.has_content_header(mime.parse_entity(body), body):
        return [body]
    return []


def remove_markup(text: bytes) -> bytes:
    """Remove HTML tags, and decode character references such as ``&#43;``. The text may be in UTF-16."""
    without_tags = _TAG.sub(b"", text.replace(b"\0", b""))
    return _CHARACTER_REFERENCE.sub(_decode_reference, without_tags)


def _decode_reference(match: re.Match[bytes]) -> bytes:
    return html.unescape(match[0].decode()).encode()
