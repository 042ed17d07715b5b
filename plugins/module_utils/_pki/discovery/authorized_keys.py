# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse authorized_keys files (sshd(8), AUTHORIZED_KEYS FILE FORMAT).

Comments and the values of options are never returned, because users keep secrets in both.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..._base.errors import FormatError
from ..keys import identity
from ..keys.containers import openssh

#: sshd does not read longer lines.
_MAX_LINE_BYTES = 16 * 1024
#: The key type, followed by the public key in Base64.
_TYPE_AND_KEY = re.compile(rb"((?:ssh|ecdsa|sk|rsa|webauthn)-[a-z0-9@.-]{1,60})[ \t]+([A-Za-z0-9+/]{8,}={0,2})")
_KNOWN_OPTIONS = frozenset(
    (
        "agent-forwarding",
        "cert-authority",
        "command",
        "environment",
        "expiry-time",
        "from",
        "no-agent-forwarding",
        "no-port-forwarding",
        "no-pty",
        "no-user-rc",
        "no-x11-forwarding",
        "permitlisten",
        "permitopen",
        "principals",
        "port-forwarding",
        "pty",
        "no-touch-required",
        "verify-required",
        "restrict",
        "tunnel",
        "user-rc",
        "x11-forwarding",
    )
)


@dataclass(frozen=True)
class Entry:
    """One entry of an authorized_keys file.

    Attributes:
        line: The line number, starting at 1.
        key_type: The SSH name of the key type.
        public_key: The canonical DER SubjectPublicKeyInfo; None for a malformed key, or a type without this encoding.
        options: The names of the entry's options, as far as sshd knows them.
    """

    line: int
    key_type: str
    public_key: bytes | None = field(repr=False)
    options: tuple[str, ...]


def read(data: bytes) -> Iterator[Entry]:
    """Yield the entries of an authorized_keys file. Lines that sshd cannot parse grant no access and are skipped."""
    for number, line in enumerate(data.splitlines(), 1):
        line = line.strip(b" \t")
        if not line or line.startswith(b"#") or len(line) > _MAX_LINE_BYTES:
            continue

        option_names: tuple[str, ...] = ()
        match = _TYPE_AND_KEY.match(line)
        if match is None:
            options, rest = _split_options(line)
            match = _TYPE_AND_KEY.match(rest)
            option_names = _list_option_names(options)

        if match is not None:
            key_type, encoded_key = match.groups()
            yield Entry(number, key_type.decode("ascii"), _read_public_key(encoded_key), option_names)


def _split_options(line: bytes) -> tuple[list[bytes], bytes]:
    """Return the leading options of an authorized_keys line, split at unquoted commas, and the rest of the line."""
    options = []
    start = 0
    quoted = False
    offset = 0
    while offset < len(line):
        byte = line[offset : offset + 1]
        if byte == b"\\" and line[offset + 1 : offset + 2] == b'"':
            offset += 1
        elif byte == b'"':
            quoted = not quoted
        elif not quoted and byte in (b",", b" ", b"\t"):
            options.append(line[start:offset])
            start = offset + 1
            if byte != b",":
                return options, line[offset:].lstrip(b" \t")
        offset += 1
    return options, b""


def _list_option_names(options: list[bytes]) -> tuple[str, ...]:
    """Return the names of the options that sshd knows, in lower case, without values and without duplicates."""
    names = []
    for option in options:
        name = option.partition(b"=")[0].decode("ascii", "replace").lower()
        if name in _KNOWN_OPTIONS and name not in names:
            names.append(name)
    return tuple(names)


def _read_public_key(encoded_key: bytes) -> bytes | None:
    """Convert an SSH public key in Base64 to a DER SubjectPublicKeyInfo; return None if that is not possible."""
    try:
        public_key = openssh.read_public_key(base64.b64decode(encoded_key, validate=True))
        identity.key_id(public_key)  # raises FormatError for a malformed key
    except (ValueError, binascii.Error, FormatError):
        return None
    return public_key
