# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""S/MIME messages (RFC 8551) decrypted in place: the mail around what was encrypted stays, and so does all within.

1. Every encrypted part of a mail, however deep it lies (a mailing list's footer, a forwarded mail), is replaced by the
   entity that was encrypted, byte for byte. Signatures inside are kept as they are.
2. What was signed outside of the encryption cannot stay: that signature is of the ciphertext. The source has it.
   An opaque signature inside is taken off on request (``signers``).
3. The mail's own header stays, and so does what stands beside the encrypted message (``decrypted_entity``).
4. A part that cannot be decrypted stays as it was, and the mail counts as failed, with that reason; the other parts
   come out.
5. What may be encrypted is found by how it begins, and not only by what it calls itself (``encrypted_parts``). What of
   it does not open has a reason, and is never reported as kept.
6. A mail with odd line ends (CR alone, or two of them) is read once more as if it had those of others; the byte-order
   mark at its beginning goes with what is decrypted.
7. What comes out is looked at once more by its bytes alone (``encrypted_marks``).
8. Depth, parts, layers of encryption and the sum of what is decrypted are bounded.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import compression, encrypted_marks
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import ber_walk, messages, opaque_content
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import DECRYPTED, FAILED
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import (
    containers,
    decrypted_entity,
    encrypted_parts,
    message_body,
    mime,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail.mail_outcome import Mail
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataDamaged,
    DataError,
    DataTooLarge,
    DataUnsupported,
    KeyopsError,
    NoKeyForData,
    TokenError,
)

_DEEPEST = 24
_MOST_PARTS = 10_000
_MOST_LAYERS = 8
_MOST_DECRYPTED = 512 << 20
#: What is made of parts is decoded and walked again: as often as mails are nested, and not 2^depth times.
_MOST_DECODED, _MOST_TIMES = 256 << 20, 16
#: Of a compressed attachment so much is looked at.
_MOST_LOOKED_AT = 16 << 20
_ENCODED = (b"base64", b"quoted-printable")
_LINE_ENDS = re.compile(rb"\r+\n|\r")


class _Part(NamedTuple):
    """A part of a mail, or the mail itself: the bytes of ``data`` from ``start`` to ``end``, read as an entity.

    ``quote`` is done to everything that was decrypted in it (From_ lines, in an mbox).
    """

    data: bytes
    start: int
    end: int
    entity: mime.Entity
    depth: int = 0
    quote: Callable[[bytes], bytes] | None = None

    @property
    def header(self) -> bytes:
        return self.data[self.start : self.entity.body]

    @property
    def body(self) -> bytes:
        return self.data[self.entity.body : self.end]

    def within(self, start: int, end: int) -> _Part:
        """A part that lies in this one."""
        return _Part(self.data, start, end, mime.read(self.data, start, end), self.depth + 1, self.quote)

    def quoted(self, content: bytes) -> bytes:
        return self.quote(content) if self.quote else content


def recover(data: bytes, keys: Sequence[Decryptor], quote: Callable[[bytes], bytes] | None = None) -> Mail:
    """Decrypt a mail.

    Args:
        data: the mail.
        keys: to decrypt with.
        quote: as of a part.
    """
    mail = _recover(data.removeprefix(mime.BOM), keys, quote)
    plain = None
    if mail.content is None and _has_odd_line_ends(data):
        plain = _recover(_LINE_ENDS.sub(b"\n", data.removeprefix(mime.BOM)), keys, quote)
        if plain.content is not None or isinstance(plain.error, NoKeyForData):
            mail = plain
    output = data if mail.content is None else mail.content
    if not mail.errors and (leftover := encrypted_marks.find_leftovers(output)):
        mail.status = FAILED
        mail.errors = (plain.errors if plain is not None else ()) or (leftover,)
    return mail


def _has_odd_line_ends(data: bytes) -> bool:
    begin = data[:4096]
    return b"\r" in begin and begin.count(b"\r") > begin.count(b"\r\n") + begin.endswith(b"\r")


def _recover(data: bytes, keys: Sequence[Decryptor], quote: Callable[[bytes], bytes] | None) -> Mail:
    work = _Work(keys, len(data))
    mail = Mail()
    try:
        entity = mime.read(data)
        mail.message_id = mime.read_message_id(data, entity)
        with ber_walk.Bounded():
            mail.content = work.decrypt(_Part(data, 0, len(data), entity, quote=quote))
    except DataError as error:
        work.errors.append(error)
    mail.errors = tuple(work.errors)
    mail.key_ids = tuple(dict.fromkeys(work.key_ids))
    mail.signers = tuple(dict.fromkeys(work.signers))
    if work.errors:
        mail.status = FAILED
    elif mail.content is not None:
        mail.status = DECRYPTED
    return mail


class _Work:
    """One mail's decryption: what was used and what went wrong."""

    def __init__(self, keys: Sequence[Decryptor], size: int) -> None:
        self._keys = keys
        self.errors: list[KeyopsError] = []
        self.key_ids: list[str] = []
        self.signers: list[str] = []
        self._inside = 0  # of how many encrypted messages the part is that is looked at
        self._parts = self._layers = self._decrypted = 0
        self._to_decode = min(_MOST_DECODED, _MOST_TIMES * size)

    def decrypt(self, part: _Part) -> bytes | None:
        """The part with everything decrypted; None when nothing in it was."""
        self._parts += 1
        if part.depth > _DEEPEST or self._parts > _MOST_PARTS:
            raise DataTooLarge("the message is nested too deeply or has too many parts, and was only partly examined")
        try:
            if part.entity.kind.startswith(b"multipart/"):
                return self._decrypt_composite(self._decrypt_multipart, part)
            kind = encrypted_parts.classify(part.data, part.end, part.entity)
            if kind == encrypted_parts.MAIL:
                return self._decrypt_composite(self._decrypt_mail, part)
            if kind == encrypted_parts.LATE_HEADER:
                return self._decrypt_late_header(part)
            if kind == encrypted_parts.CONTAINER:
                return self._decrypt_container(part)
            if kind:
                return self._decrypt_message(part)
            encrypted_parts.require_plain_text(part.body, mime.encoding_of(part.entity))
            return None
        except DataTooLarge:
            raise
        except (DataError, TokenError) as error:
            self.errors.append(error)
            return None

    def _decrypt_composite(self, walk: Callable[[_Part], bytes | None], part: _Part) -> bytes | None:
        """What is made of parts, as it stands or in a transfer encoding, which RFC 2045 forbids and programs read."""
        result = walk(part)
        encoding = mime.encoding_of(part.entity)
        if result is not None or encoding not in _ENCODED:
            return result
        self._to_decode -= part.end - part.entity.body
        if self._to_decode < 0:
            raise DataTooLarge("the nested encoded content of the message exceeds the size limit")
        content = mime.decode_leniently(part.body, encoding)
        result = walk(_Part(content, 0, len(content), part.entity._replace(header=b"", body=0), part.depth))
        if result is None or part.entity.kind == b"multipart/signed":  # 2
            return result
        line_end = b"\r\n" if part.entity.header.endswith(b"\r\n") else b"\n"
        return part.header + part.quoted(mime.encode(result, encoding, line_end))

    def _decrypt_mail(self, part: _Part) -> bytes | None:
        result = self.decrypt(part.within(part.entity.body, part.end))
        return None if result is None else part.header + result

    def _decrypt_late_header(self, part: _Part) -> bytes | None:
        start = mime.find_late_header(part.entity, part.data, part.end)
        result = self.decrypt(part.within(start, part.end))
        return None if result is None else decrypted_entity.join(part.entity, result)

    def _decrypt_multipart(self, part: _Part) -> bytes | None:
        if part.entity.kind == b"multipart/encrypted":
            containers.refuse(containers.OPENPGP)  # nothing else is sent so
        boundary = mime.boundary_of(part.data, part.end, part.entity)
        pieces = []
        copied = part.start
        for start, end in mime.find_parts(part.data, part.entity.body, part.end, boundary) if boundary else ():
            result = self.decrypt(part.within(start, end))
            if result is not None and part.entity.kind == b"multipart/signed":
                return decrypted_entity.join(part.entity, result, _find_others(part, boundary, start))  # 2
            if result is not None:
                pieces += [part.data[copied:start], result]
                copied = end
        return b"".join([*pieces, part.data[copied : part.end]]) if pieces else None

    def _decrypt_message(self, part: _Part) -> bytes | None:
        """A part that is a CMS message, or may be one."""
        message, rest = message_body.read(part.body, mime.encoding_of(part.entity))
        others = [decrypted_entity.wrap_text(rest)] if rest else []
        info = messages.read_content_info(message)
        kind = info[0]  # what the part calls it does not count
        if kind in (messages.SIGNED_DATA, messages.COMPRESSED_DATA):
            content = opaque_content.content_of(message, kind)
            result = None if content is None else self._decrypt_content(content, part)
            if content and result is None and kind == messages.SIGNED_DATA and self._unwraps(content):
                # Not at the top: it is rarely wanted, and takes a tenth of a second.
                from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import signers

                self.signers += signers.name_signers(message, content)
                result = content
            return None if result is None else decrypted_entity.join(part.entity, part.quoted(result), others)  # 2
        if messages.is_plain(kind):
            return None
        self._layers += 1
        if self._layers > _MOST_LAYERS:
            raise DataTooLarge("the message has too many layers of encryption")
        opened = messages.decrypt(message, self._keys, decrypted_entity.read_content, info)
        self._count(opened.content)
        content, entity = opened.made
        self.key_ids.append(opened.by.key_id)
        self._inside += 1
        result = self.decrypt(_Part(content, 0, len(content), entity, part.depth + 1))
        self._inside -= 1
        if result is None:
            return decrypted_entity.join(part.entity, part.quoted(content), others, entity)
        return decrypted_entity.join(part.entity, part.quoted(result), others)

    def _unwraps(self, content: bytes) -> bool:
        return bool(self._inside) and opaque_content.are_unwrapped() and mime.looks_like_entity(content)

    def _decrypt_content(self, content: bytes, part: _Part) -> bytes | None:
        """What is encrypted inside of a signature, what is compressed, or a container; None leaves it as it is."""
        self._count(content)
        if encrypted_parts.is_message(content):
            content = b"Content-Type: application/pkcs7-mime\r\nContent-Transfer-Encoding: binary\r\n\r\n" + content
        elif not mime.looks_like_entity(content):
            return None
        return self.decrypt(_Part(content, 0, len(content), mime.read(content), part.depth + 1))

    def _decrypt_container(self, part: _Part) -> bytes | None:
        encoding = mime.encoding_of(part.entity)
        content = mime.decode_leniently(part.body, encoding).lstrip()
        kind = containers.recognise(content)
        containers.refuse(kind, content)
        if kind in compression.KINDS:
            return self._decrypt_compressed(kind, content, part)
        message = containers.read_inside(kind, content)
        result = None if message is None else self._decrypt_content(message, part)
        return None if result is None else decrypted_entity.join(part.entity, part.quoted(result))

    def _decrypt_compressed(self, kind: str, content: bytes, part: _Part) -> bytes | None:
        """A mail in a compressed attachment, compressed again; of other files only whether something is encrypted."""
        try:
            plain, is_whole = compression.decompress(kind, content, _MOST_LOOKED_AT)
        except DataDamaged:  # an ordinary attachment; nobody can tell what was in it
            return None
        self._count(plain)
        if is_whole and mime.describes(mime.read(plain), plain):
            result = self.decrypt(_Part(plain, 0, len(plain), mime.read(plain), part.depth + 1))
            if result is not None:
                packed = compression.compress(kind, result)
                encoding = mime.encoding_of(part.entity)
                return part.header + (mime.encode(packed, encoding, b"\n") if encoding in _ENCODED else packed)
        if encrypted_marks.count_encrypted(plain):
            raise DataUnsupported(
                f"a compressed attachment ({kind}) has encrypted content: decompress it and use the result as the "
                "source"
            )
        return None

    def _count(self, content: bytes) -> None:
        self._decrypted += len(content)
        if self._decrypted > _MOST_DECRYPTED:
            raise DataTooLarge("the encrypted content of the message exceeds the size limit")


def _find_others(part: _Part, boundary: bytes, taken: int) -> list[bytes]:
    """What a signed mail has beside what was signed and the signature: more parts, and text behind the last."""
    others = []
    for start, end in mime.find_parts(part.data, part.entity.body, part.end, boundary):
        if start != taken and not encrypted_parts.is_signature(mime.read(part.data, start, end)):
            others.append(part.data[start:end])
    rest = part.data[mime.find_epilogue(part.data, part.entity.body, part.end, boundary) : part.end].strip()
    return [*others, decrypted_entity.wrap_text(rest)] if rest else others
