# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the certificates in Java keystores (JKS and JCEKS).

Certificates are stored in clear and each private key is encrypted separately, so no passphrase is needed. Integrity is
not checked. The format has no standard; it is that of OpenJDK's JavaKeyStore and JceKeyStore.
"""

from __future__ import annotations

from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError

CONTAINERS = {b"\xfe\xed\xfe\xed": "jks", b"\xce\xce\xce\xce": "jceks"}
_KEY = 1
_CERTIFICATE = 2
_MOST_ENTRIES = 5000
_MAX_CHAIN_LENGTH = 100


@dataclass(frozen=True)
class Contents:
    """The certificates in a keystore.

    Attributes:
        keys: The DER certificate chain of each private key, leaf first; it may be empty.
        certificates: The trusted certificates, as DER.
        whole: False if the keystore is truncated, too large, or has other entries (JCEKS secret keys).
    """

    keys: tuple[tuple[bytes, ...], ...] = ()
    certificates: tuple[bytes, ...] = ()
    whole: bool = True


def read(data: bytes) -> Contents:
    """Return the certificates of a Java keystore, as far as they are readable; the caller checks the magic number."""
    reader = _Reader(data[4:])
    chains: list[tuple[bytes, ...]] = []
    certificates: list[bytes] = []
    try:
        version = reader.number(4)
        count = reader.number(4)
        for _entry in range(min(count, _MOST_ENTRIES)):
            kind = reader.number(4)
            reader.text(reader.number(2))  # the alias
            reader.number(8)  # the creation time
            if kind == _KEY:
                reader.text(reader.number(4))  # the encrypted key
                chain_length = min(reader.number(4), _MAX_CHAIN_LENGTH)
                chain = [reader.certificate(version) for _index in range(chain_length)]
                chains.append(tuple(chain))
            elif kind == _CERTIFICATE:
                certificates.append(reader.certificate(version))
            else:
                return Contents(tuple(chains), tuple(certificates), False)
    except FormatError:
        return Contents(tuple(chains), tuple(certificates), False)
    return Contents(tuple(chains), tuple(certificates), count <= _MOST_ENTRIES)


class _Reader:
    """A reader for Java's DataInputStream format. Every method raises FormatError if the data is truncated."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._place = 0

    def text(self, size: int) -> bytes:
        """Read the next ``size`` bytes."""
        start = self._place
        self._place += size
        if self._place > len(self._data):
            raise FormatError("the keystore is truncated")
        return self._data[start : self._place]

    def number(self, size: int) -> int:
        """Read a big-endian integer of ``size`` bytes."""
        return int.from_bytes(self.text(size), "big")

    def certificate(self, version: int) -> bytes:
        """Read a DER certificate, skipping the type name that precedes it from keystore version 2 on."""
        if version >= 2:
            self.text(self.number(2))
        return self.text(self.number(4))
