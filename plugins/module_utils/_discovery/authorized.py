# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Entries of authorized_keys files (sshd(8), AUTHORIZED_KEYS FILE FORMAT): which public keys may log in, and how.

Neither comments nor the values of options get out of here, since people keep secrets in both.
"""

from __future__ import annotations

import base64
import binascii
import re
from collections.abc import Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import openssh

#: sshd reads no longer line.
_LONGEST_LINE = 16 * 1024
#: The key type, followed by the public key in Base64.
_ENTRY = re.compile(rb"((?:ssh|ecdsa|sk|rsa|webauthn)-[a-z0-9@.-]{1,60})[ \t]+([A-Za-z0-9+/]{8,}={0,2})")
_OPTIONS = frozenset(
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
    """One entry.

    Attributes:
        line: its number, from 1.
        kind: SSH's name of the type of key.
        public_key: canonical DER SubjectPublicKeyInfo; None for types that have none, and for a broken key.
        options: names of its options, of those that sshd knows.
    """

    line: int
    kind: str
    public_key: bytes | None = field(repr=False)
    options: tuple[str, ...]


def read(data: bytes) -> Iterator[Entry]:
    """The entries of a file; lines that sshd cannot read let nobody in and are passed over."""
    for number, line in enumerate(data.splitlines(), 1):
        line = line.strip(b" \t")
        if not line or line.startswith(b"#") or len(line) > _LONGEST_LINE:
            continue

        option_names: tuple[str, ...] = ()
        match = _ENTRY.match(line)
        if match is None:
            options, rest = _split_options(line)
            match = _ENTRY.match(rest)
            option_names = _names(options)

        if match is not None:
            key_type, encoded_key = match.groups()
            yield Entry(number, key_type.decode("ascii"), _read_public_key(encoded_key), option_names)


def _split_options(line: bytes) -> tuple[list[bytes], bytes]:
    """The options of a line, split at commas outside of quotes, and what follows them."""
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


def _names(options: list[bytes]) -> tuple[str, ...]:
    names = []
    for option in options:
        name = option.partition(b"=")[0].decode("ascii", "replace").lower()
        if name in _OPTIONS and name not in names:
            names.append(name)
    return tuple(names)


def _read_public_key(encoded_key: bytes) -> bytes | None:
    try:
        public_key = openssh.read_public_key(base64.b64decode(encoded_key, validate=True))
        identity.key_id(public_key)  # raises FormatError for a malformed key
    except (ValueError, binascii.Error, FormatError):
        return None
    return public_key
