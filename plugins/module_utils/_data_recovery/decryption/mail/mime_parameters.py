# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse a structured header field, such as Content-Type, into its main value and its parameters.

One regular expression handles nearly all fields. Mail programs also accept rarer syntax, in which an encrypted part
could hide: comments (RFC 5322), parameters that are split into sections or have a character set (RFC 2231), and names
in encoded-words (RFC 2047). Python's email package needs quadratic time for the first two. Here everything takes linear
time, and if a parameter can be read in two ways, both readings are kept.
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
_SECTION_NAME = re.compile(rb"([^*]+)(?:\*([0-9]{1,6}))?(\*?)")
_PERCENT = re.compile(rb"%([0-9A-Fa-f]{2})")
#: An RFC 2047 encoded-word. The groups are the encoding (B or Q) and the encoded text.
_ENCODED_WORD = re.compile(rb"=\?[^?\s]{1,60}\?([BbQq])\?([^?\s]{0,1000})\?=\s*")
#: The prefix of the key for a parameter's second reading, in which comments and sections are taken literally.
_LITERAL_PREFIX = b"("
#: Field values up to this size are cached.
_MAX_CACHED_SIZE = 256


def parse_field(value: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    """Parse a header field into its main value, such as a media type, and its parameters.

    The main value and the names of the parameters are converted to lower case.
    """
    if len(value) <= _MAX_CACHED_SIZE:
        return _parse_field_cached(value)
    return _parse_field_uncached(value)


@functools.lru_cache(maxsize=256)  # a mail program writes the same few values into all its emails
def _parse_field_cached(value: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    """Parse a short MIME header value such as ``text/plain; charset=x`` into its type and parameters, with caching."""
    return _parse_field_uncached(value)


def _parse_field_uncached(value: bytes) -> tuple[bytes, Mapping[bytes, bytes]]:
    """Parse a MIME header value such as ``text/plain; charset=x`` into its type and parameters, without caching."""
    main_value, semicolon, rest = value.partition(b";")
    parameters = _read_parameters(semicolon + rest)
    if b"(" in value or b"*" in value:
        return _parse_extended_syntax(value, parameters)
    return b"".join(main_value.split()).lower(), parameters


def list_possible_values(parameters: Mapping[bytes, bytes], name: bytes) -> list[bytes]:
    """Return the values that the MIME header parameter ``name`` may have, given the header's parsed parameters.

    The list is empty if the parameter is absent. It has two values, the more likely first, if mail programs may read it
    in two ways, such as with or without text in parentheses as a comment.
    """
    return [parameters[key] for key in (name, _LITERAL_PREFIX + name) if key in parameters]


def decode_encoded_words(name: bytes) -> bytes:
    """Decode the RFC 2047 encoded-words in a file name."""
    if b"=?" not in name:
        return name
    return _ENCODED_WORD.sub(_decode_word, name)


def remove_comments(value: bytes) -> bytes:
    """Replace each RFC 5322 comment in a header field value by a space. An unclosed parenthesis starts no comment."""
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
    """Parse ``; name=value`` pairs into unquoted values by lower-case name. The first of repeated names wins."""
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


def _parse_extended_syntax(value: bytes, literal_parameters: dict[bytes, bytes]) -> tuple[bytes, dict[bytes, bytes]]:
    """Parse a MIME header value with comments or split or encoded parameters (RFC 2231) into its type and parameters.

    Args:
        literal_parameters: The same parameters, parsed without regard to that syntax. Some mail programs read them so.
            A value that differs is therefore returned too, under its name prefixed with ``(``.
    """
    main_value, semicolon, rest = remove_comments(value).partition(b";")
    parameters = _join_sections(_read_parameters(semicolon + rest))
    for name, literal_value in literal_parameters.items():
        if name not in parameters:
            parameters[name] = literal_value
        elif parameters[name] != literal_value:
            parameters[_LITERAL_PREFIX + name] = literal_value
    return b"".join(main_value.split()).lower(), parameters


def _join_sections(parameters: dict[bytes, bytes]) -> dict[bytes, bytes]:
    """Return MIME header parameters with the split ones (``name*0``, ``name*1``; RFC 2231) decoded and joined.

    They override ordinary parameters of the same name.
    """
    result: dict[bytes, bytes] = {}
    sections_by_name: dict[bytes, dict[int, bytes]] = {}
    for name, value in parameters.items():
        match = _SECTION_NAME.fullmatch(name) if b"*" in name else None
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
    """Decode one piece of a percent-encoded MIME header parameter (RFC 2231), ignoring its character set.

    The first piece starts with ``charset'language'``, which is dropped. Zero bytes are removed, which is enough to
    recognize an ASCII file name in UTF-16 or UTF-32.
    """
    if is_first_section:
        value = value.split(b"'", 2)[-1]  # after the character set and the language
    decoded = _PERCENT.sub(lambda match: bytes([int(match[1], 16)]), value)
    return decoded.replace(b"\0", b"")


def _decode_word(match: re.Match[bytes]) -> bytes:
    """Decode one RFC 2047 encoded-word, ignoring its character set. A malformed one is returned unchanged."""
    encoding, text = match.groups()
    try:
        if encoding in b"Bb":
            return binascii.a2b_base64(text).replace(b"\0", b"")
        return binascii.a2b_qp(text, header=True)
    except ValueError:
        return match[0]
