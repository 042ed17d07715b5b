# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the certificates in Java keystores (JKS and JCEKS).

Certificates are stored in clear and each private key is encrypted separately, so no passphrase is needed. Integrity is
not checked. The format has no standard; it is that of OpenJDK's JavaKeyStore and JceKeyStore.
"""

from __future__ import annotations

from dataclasses import dataclass

from ...._base.errors import FormatError

CONTAINERS = {b"\xfe\xed\xfe\xed": "jks", b"\xce\xce\xce\xce": "jceks"}
_PRIVATE_KEY_ENTRY = 1
_CERTIFICATE_ENTRY = 2
_MAX_ENTRIES = 5000
_MAX_CHAIN_LENGTH = 100


@dataclass(frozen=True)
class Contents:
    """The certificates in a keystore.

    Attributes:
        key_chains: The DER certificate chain of each private key, leaf first; it may be empty.
        certificates: The trusted certificates, as DER.
        is_complete: False if the keystore is truncated, too large, or has other entries (JCEKS secret keys).
    """

    key_chains: tuple[tuple[bytes, ...], ...] = ()
    certificates: tuple[bytes, ...] = ()
    is_complete: bool = True


def read(data: bytes) -> Contents:
    """Return the certificates of a Java keystore, as far as they are readable; the caller checks the magic number."""
    reader = _Reader(data[4:])
    chains: list[tuple[bytes, ...]] = []
    certificates: list[bytes] = []
    try:
        version = reader.read_integer(4)
        count = reader.read_integer(4)
        for _entry in range(min(count, _MAX_ENTRIES)):
            kind = reader.read_integer(4)
            reader.read_bytes(reader.read_integer(2))  # the alias
            reader.read_integer(8)  # the creation time
            if kind == _PRIVATE_KEY_ENTRY:
                reader.read_bytes(reader.read_integer(4))  # the encrypted key
                chain_length = min(reader.read_integer(4), _MAX_CHAIN_LENGTH)
                chain = [reader.read_certificate(version) for _index in range(chain_length)]
                chains.append(tuple(chain))
            elif kind == _CERTIFICATE_ENTRY:
                certificates.append(reader.read_certificate(version))
            else:
                return Contents(tuple(chains), tuple(certificates), False)
    except FormatError:
        return Contents(tuple(chains), tuple(certificates), False)
    return Contents(tuple(chains), tuple(certificates), count <= _MAX_ENTRIES)


class _Reader:
    """A reader for Java's DataInputStream format. Every method raises FormatError if the data is truncated."""

    def __init__(self, data: bytes) -> None:
        """Start reading the bytes of a Java keystore."""
        self._data = data
        self._offset = 0

    def read_bytes(self, size: int) -> bytes:
        """Read the next ``size`` bytes."""
        start = self._offset
        self._offset += size
        if self._offset > len(self._data):
            raise FormatError("the keystore is truncated")
        return self._data[start : self._offset]

    def read_integer(self, size: int) -> int:
        """Read a big-endian integer of ``size`` bytes."""
        return int.from_bytes(self.read_bytes(size), "big")

    def read_certificate(self, version: int) -> bytes:
        """Read a DER certificate, skipping the type name that precedes it from keystore version 2 on."""
        if version >= 2:
            self.read_bytes(self.read_integer(2))
        return self.read_bytes(self.read_integer(4))
