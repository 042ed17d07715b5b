# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Codes that people compare by telephone: 128 bits of a digest in 8 groups of 6 digits (docs/formats.md, "Letters").

Each group is a 16-bit value times 11, so a wrong digit or two swapped neighbours reveal which group was misheard.
"""

from __future__ import annotations

import re
from collections.abc import Iterable

from ..errors import FormatError
from . import canonical

_GROUPS = 8
_DIGITS = 6
_FACTOR = 11


def format_code(digest: str) -> str:
    """Format the first 128 bits of a hex digest as eight groups of six digits, to be read out by telephone."""
    groups = []
    for index in range(_GROUPS):
        hex_digits = digest[index * 4 : index * 4 + 4]
        groups.append(f"{int(hex_digits, 16) * _FACTOR:06d}")
    return " ".join(groups)


def hash_agent(agent_id: str, signer_id: str) -> str:
    """Return a digest of a recovery agent's encryption and signing key IDs, which people compare by telephone.

    Renewed certificates do not change it.
    """
    return canonical.hash_bytes(f"keyops-agent-code/1 {agent_id} {signer_id}".encode())


def hash_requests(request_ids: Iterable[str]) -> str:
    """Return the digest from which one code for a set of recovery requests is derived. It covers their complete IDs."""
    return canonical.hash_bytes(" ".join(["keyops-requests-code/1", *sorted(set(request_ids))]).encode())


def hash_succession(predecessor_id: str, successor_id: str, signer_id: str, recipient_id: str | None) -> str:
    """Return the digest from which the officer's code for replacing one agent is derived.

    Args:
        signer_id: The ID of the successor's signing key.
        recipient_id: The ID of the agent who reconstructs a lost agent's shares, or None for a handover.
    """
    fields = ["keyops-succession-code/1", predecessor_id, successor_id, signer_id]
    if recipient_id is not None:
        fields.append(recipient_id)
    return canonical.hash_bytes(" ".join(fields).encode())


def normalize_code(typed: str) -> str:
    """Normalize a typed verification code, which people compare by telephone, to eight groups of six digits.

    The input is 48 digits with any separators, or the 64 hex digits of the ID from which the code is derived.

    Raises:
        FormatError: The length is wrong, or a group of digits fails its checksum.
    """
    text = re.sub(r"[\W_]", "", typed).lower()
    if re.fullmatch("[0-9a-f]{64}", text):
        return format_code(text)
    if not re.fullmatch(f"[0-9]{{{_GROUPS * _DIGITS}}}", text):
        raise FormatError(f"a code has {_GROUPS} groups of {_DIGITS} digits, and you typed {len(text)} characters")

    groups = [text[start : start + _DIGITS] for start in range(0, len(text), _DIGITS)]
    mistyped = []
    for number, group in enumerate(groups, start=1):
        if int(group) % _FACTOR != 0:
            mistyped.append(str(number))
    if mistyped:
        raise FormatError(f"there is a mistake in group {' and '.join(mistyped)}")
    return " ".join(groups)
