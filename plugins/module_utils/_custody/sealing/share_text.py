# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Serialize and parse the share text (docs/formats.md), which is secret.

``keyops-share/1`` is for a key from a file. ``keyops-share/2`` is for a key from a token, and has the lines of the
wrapped session key before the value lines.

A share has exactly one text. ``parse`` writes the fields again and requires the same bytes, which rejects other
spellings, reordering and additional lines.
"""

from __future__ import annotations

import re
from typing import Any

from ..._base.algorithms import NONSIGNING
from ..._base.errors import FormatError, UnknownVersion
from ..._base.formats import canonical
from ..._base.formats.names import check_name
from .sealed_keys import Share

VERSION = "keyops-share/1"
SECOND_VERSION = "keyops-share/2"
MAX_AGENTS = 255

_FIELDS = ("key-id", "key-owner", "usage", "group", "threshold", "agents", "agent", "sealed-key", "kek-id")
_DIGEST = re.compile(r"[0-9a-f]{64}")
_KEK_ID = re.compile(r"[0-9a-f]{32}")
_NUMBER = re.compile(r"[1-9][0-9]{0,2}")
_SHAMIR_VALUE = re.compile(r"([1-9][0-9]{0,2})-[0-9a-f]{32}")


def hash_values(values: tuple[str, ...]) -> str:
    """Return the SHA-256 of a Shamir share's secret values in hex. It can be public, because they are random."""
    return canonical.hash_bytes("\n".join(values).encode("ascii"))


def dump(share: Share) -> bytes:
    """Validate a secret share, and return its canonical text in UTF-8.

    Raises:
        FormatError: A field is invalid. The message never shows a value line.
    """
    _validate_share(share)
    return _serialize(share)


def parse(data: bytes) -> Share:
    """Parse the text of a secret share, without checking its values against their digest.

    Raises:
        UnknownVersion: The first line is not a known version.
        FormatError: The data is not the canonical text of a share.
    """
    version, *lines = _split_lines(data)
    if version not in (VERSION, SECOND_VERSION):
        raise UnknownVersion(f"{VERSION} or {SECOND_VERSION} was expected in the first line of a share text")

    fields = {name: _read_field(lines, index, name) for index, name in enumerate(_FIELDS)}
    threshold = _parse_number(fields["threshold"], "threshold")
    agents = _parse_number(fields["agents"], "agents")
    digests_end = len(_FIELDS) + agents
    wrapped, value_lines = _parse_wrapped_key(version, lines[digests_end:])
    digests = tuple(_read_field(lines, index, "share-digest") for index in range(len(_FIELDS), digests_end))

    share = Share(
        key_id=fields["key-id"],
        key_owner=fields["key-owner"],
        usage=fields["usage"],
        group=fields["group"],
        threshold=threshold,
        agents=agents,
        agent_id=fields["agent"],
        sealed_key=fields["sealed-key"],
        kek_id=fields["kek-id"],
        share_digests=digests,
        values=tuple(value_lines),
        wrapped=wrapped,
    )
    if dump(share) != data:
        raise FormatError("share text: not in canonical form")
    return share


def _serialize(share: Share) -> bytes:
    """Return a secret share's canonical text, without validating it."""
    field_values = (
        share.key_id,
        share.key_owner,
        share.usage,
        share.group,
        str(share.threshold),
        str(share.agents),
        share.agent_id,
        share.sealed_key,
        share.kek_id,
    )
    lines = [SECOND_VERSION if share.wrapped else VERSION]
    for name, value in zip(_FIELDS, field_values):
        lines.append(f"{name}: {value}")
    for digest in share.share_digests:
        lines.append(f"share-digest: {digest}")

    if share.wrapped:
        from . import wrapped_key

        lines.extend(wrapped_key.dump(share.wrapped))
    lines.extend(share.values)
    return "".join(f"{line}\n" for line in lines).encode("utf-8")


def _parse_wrapped_key(version: str, lines: list[str]) -> tuple[Any, list[str]]:
    """Split a secret share's last lines into the encrypted AES key that wraps a token key (or None) and the values."""
    if version == VERSION:
        return None, lines
    # Imported here, because hosts whose keys are in files load no token code.
    from . import wrapped_key

    return wrapped_key.parse(lines[: wrapped_key.LINE_COUNT]), lines[wrapped_key.LINE_COUNT :]


def _split_lines(data: bytes) -> list[str]:
    try:
        text = data.decode("utf-8")
    except UnicodeDecodeError:
        # The decoder's error would carry the bytes of the share.
        raise FormatError("share text: not UTF-8") from None
    return text.split("\n")[:-1] or [""]


def _read_field(lines: list[str], index: int, name: str) -> str:
    """Return the value of the ``name: value`` line at this index, counted from the line after the version."""
    label = f"{name}: "
    if index >= len(lines) or not lines[index].startswith(label):
        raise FormatError(f"share text: line {index + 2} must be {name}")
    return lines[index][len(label) :]


def _parse_number(text: str, name: str) -> int:
    """Parse a secret share's field ``name`` as a number from 1 to 999, or raise FormatError."""
    if not _NUMBER.fullmatch(text):
        raise FormatError(f"share text: {name} must be a number from 1 to {MAX_AGENTS}")
    return int(text)


def _validate_share(share: Share) -> None:
    """Raise FormatError if a field of a secret share is invalid."""
    check_name(share.key_owner, "the key owner")
    check_name(share.group, "the recovery group's name")
    if share.usage not in NONSIGNING:
        raise FormatError(f"share text: usage must be one of {', '.join(NONSIGNING)}")
    if not 1 <= share.threshold <= share.agents <= MAX_AGENTS:
        raise FormatError(f"share text: threshold and agents must be m <= n <= {MAX_AGENTS}")
    digests = (share.key_id, share.agent_id, share.sealed_key, *share.share_digests)
    if not all(_DIGEST.fullmatch(text) for text in digests) or not _KEK_ID.fullmatch(share.kek_id):
        raise FormatError("share text: an ID or digest is not lower-case hex of the right length")
    if len(share.share_digests) != share.agents:
        raise FormatError("share text: there must be one share-digest for every agent")
    _check_values(share)


def _check_values(share: Share) -> None:
    """Raise FormatError unless a share is one 32-byte key (threshold 1), or two Shamir points with one valid index."""
    if share.threshold == 1:
        is_valid = len(share.values) == 1 and bool(_DIGEST.fullmatch(share.values[0]))
    else:
        matches = [_SHAMIR_VALUE.fullmatch(value) for value in share.values]
        indexes = {int(match.group(1)) for match in matches if match}
        is_valid = len(matches) == 2 and all(matches) and len(indexes) == 1 and max(indexes) <= share.agents
    if not is_valid:
        raise FormatError("share text: the value lines are malformed")
