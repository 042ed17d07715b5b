# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The value of a structured field of a mail, such as Content-Type: its word and its parameters.

Nearly all of them are read by one expression. The rest, which mail programs read as well and in which an encrypted part
could hide, are comments (RFC 5322), parameters in pieces or with a character set (RFC 2231), and names in encoded words
(RFC 2047). Python's email package takes time for the first two that grows with the square of the header. Here all of it
is linear, and where there are two ways to read a parameter both are kept.
"""

from __future__ import annotations

import binascii
import functools
import re
from collections.abc import Mapping

#: A parameter. The groups are its name, its value if that is quoted, and its value if that is not quoted.
_PARAMETER = re.compile(rb";\s*([^\s=;\"]+)\s*=\s*(?:\"((?:[^\"\\]|\\.)*)\"|([^\s;\"]*))")
_ESCAPED = re.compile(rb"\\(.)")
_SPECIAL = re.compile(rb"[()\"\\]")
#: An RFC 2231 parameter name. The groups are the plain name, the section number, and ``*`` if the value is encoded.
_PIECE = re.compile(rb"([^*]+)(?:\*([0-9]{1,6}))?(\*?)")
_PERCENT = re.compile(rb"%([0-9A-Fa-f]{2})")
#: An RFC 2047 encoded-word. The groups are the encoding (B or Q) and the encoded text.
_ENCODED_WORD = re.compile(rb"=\?[^?\s]{1,60}\?([BbQq])\?([^?\s]{0,1000})\?=\s*")
#: In front of a parameter's name: how it reads when comments and pieces are taken literally.
_LITERAL = b"("
#: Field values up to this size are cached.
_SHORT = 256


def read(value: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    """The word (a media type, say) in lower case, and the parameters, names in lower case."""
    if len(value) <= _SHORT:
        return _read_short(value)
    return _read(value)


@functools.lru_cache(maxsize=256)  # a mail program writes the same few values into all its emails
def _read_short(value: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    return _read(value)


def _read(value: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    main_value, semicolon, rest = value.partition(b";")
    parameters = _read_parameters(semicolon + rest)
    if b"(" in value or b"*" in value:
        return _read_rare(value, parameters)
    return b"".join(main_value.split()).lower(), parameters


def read_every(parameters: Mapping[bytes, bytes], name: bytes) -> list[bytes]:
    """What a parameter may be: once as it stands, or twice where it can be read in two ways, the likelier one first."""
    return [parameters[key] for key in (name, _LITERAL + name) if key in parameters]


def decode_encoded_words(name: bytes) -> bytes:
    """A name in which encoded words are decoded."""
    if b"=?" not in name:
        return name
    return _ENCODED_WORD.sub(_decode_word, name)


def remove_comments(value: bytes) -> bytes:
    """A value without what is in parentheses and not in quotes; a parenthesis without an end begins no comment."""
    kept: list[bytes] = []
    keep_from = 0
    escape_end = 0
    comment_start = 0
    depth = 0
    in_quotes = False
    for match in _SPECIAL.finditer(value):
        if match.start() < escape_end:  # the character follows a backslash
            continue

        character = match[0]
        if character == b"\\":
            escape_end = match.end() + 1
        elif in_quotes:
            in_quotes = character != b'"'
        elif character == b'"':
            in_quotes = not depth  # a quotation mark has no meaning inside a comment
        elif character == b"(":
            if not depth:
                comment_start = match.start()
            depth += 1
        elif depth:  # a closing parenthesis
            depth -= 1
            if not depth:
                kept.append(value[keep_from:comment_start])
                keep_from = match.end()

    kept.append(value[keep_from:])
    return b" ".join(kept)


def _read_parameters(text: bytes) -> dict[bytes, bytes]:
    parameters: dict[bytes, bytes] = {}
    for match in _PARAMETER.finditer(text):
        name, quoted_value, plain_value = match.groups()
        if quoted_value is None:
            value = plain_value
        elif b"\\" in quoted_value:
            value = _ESCAPED.sub(rb"\1", quoted_value)
        else:
            value = quoted_value
        parameters.setdefault(name.lower(), value)
    return parameters


def _read_rare(value: bytes, literal_parameters: dict[bytes, bytes]) -> tuple[bytes, dict[bytes, bytes]]:
    main_value, semicolon, rest = remove_comments(value).partition(b";")
    parameters = _put_together(_read_parameters(semicolon + rest))
    for name, literal_value in literal_parameters.items():
        if name not in parameters:
            parameters[name] = literal_value
        elif parameters[name] != literal_value:
            parameters[_LITERAL + name] = literal_value
    return b"".join(main_value.split()).lower(), parameters


def _put_together(parameters: dict[bytes, bytes]) -> dict[bytes, bytes]:
    """The parameters with those of RFC 2231 under their own names; those win."""
    result: dict[bytes, bytes] = {}
    sections_by_name: dict[bytes, dict[int, bytes]] = {}
    for name, value in parameters.items():
        match = _PIECE.fullmatch(name) if b"*" in name else None
        if match is None:
            result[name] = value
            continue

        plain_name, section, is_encoded = match.groups()
        number = int(section or 0)
        if is_encoded:
            value = _decode_percent(value, is_first_section=number == 0)
        sections = sections_by_name.setdefault(plain_name, {})
        sections[number] = value

    for name, sections in sections_by_name.items():
        result[name] = b"".join(sections[number] for number in sorted(sections))
    return result


def _decode_percent(value: bytes, is_first_section: bool) -> bytes:
    """A piece without its character set; of UTF-16 and UTF-32 the zero bytes go, which leaves names as they read."""
    if is_first_section:
        value = value.split(b"'", 2)[-1]  # after the character set and the language
    decoded = _PERCENT.sub(lambda match: bytes([int(match[1], 16)]), value)
    return decoded.replace(b"\0", b"")


def _decode_word(match: re.Match[bytes]) -> bytes:
    encoding, text = match.groups()
    try:
        if encoding in b"Bb":
            return binascii.a2b_base64(text).replace(b"\0", b"")
        return binascii.a2b_qp(text, header=True)
    except ValueError:
        return match[0]
