# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Common code of the emulated smart cards: ISO 7816-4 commands, and the protocol of Debian's virtual reader vpcd.

Each card runs in its own process, which cards.py starts. It saves its whole content to a file after each command that
may have changed it, so a test can kill the card's client at any time.
"""

from __future__ import annotations

import abc
import os
import pickle
import socket
import struct
import sys
import time
from pathlib import Path
from typing import Any, ClassVar

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.utils import Prehashed
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_der_private_key

#: The instructions that never change a card's content.
READ_ONLY_INSTRUCTIONS = (0xA4, 0xA5, 0xB0, 0xC0, 0xCA, 0xCB, 0x84)
_HASHES: dict[int, Any] = {20: hashes.SHA1, 28: hashes.SHA224, 32: hashes.SHA256, 48: hashes.SHA384, 64: hashes.SHA512}


class Refused(Exception):
    """The card refuses a command. The message is the ISO 7816-4 status word in hexadecimal."""


def write_tlv(tag: int, value: bytes) -> bytes:
    """Encode a BER-TLV data object with a tag of one or two bytes."""
    size = len(value)
    if size < 128:
        length = bytes([size])
    elif size < 256:
        length = bytes([0x81, size])
    else:
        length = b"\x82" + struct.pack(">H", size)
    tag_size = 2 if tag > 255 else 1
    return tag.to_bytes(tag_size, "big") + length + value


def read_tlvs(data: bytes) -> dict[int, bytes]:
    """Decode one level of BER-TLV data objects, and return their values by tag."""
    values = {}
    offset = 0
    while offset + 1 < len(data) and data[offset]:
        tag = data[offset]
        offset += 1
        if tag & 0x1F == 0x1F:
            tag = tag << 8 | data[offset]
            offset += 1

        size = data[offset]
        offset += 1
        if size > 0x80:
            length_size = size - 0x80
            size = int.from_bytes(data[offset : offset + length_size], "big")
            offset += length_size

        values[tag] = data[offset : offset + size]
        offset += size
    return values


def serialize_key(key: Any) -> bytes:
    """Serialize a private key as unencrypted PKCS#8, the form in which emulated cards store it."""
    return bytes(key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()))


def load_key(stored: bytes | None) -> Any:
    """Load a private key that an emulated smart card stores as PKCS#8 DER; raise Refused if there is none."""
    if not stored:
        raise Refused("6985")
    return load_der_private_key(stored, None)


def compute_rsa(key: rsa.RSAPrivateKey, data: bytes) -> bytes:
    """Perform the raw RSA private key operation, which cards offer but cryptography does not."""
    numbers = key.private_numbers()
    value = int.from_bytes(data, "big")
    modulus = numbers.public_numbers.n
    if value >= modulus:
        raise Refused("6a80")
    return pow(value, numbers.d, modulus).to_bytes(key.key_size // 8, "big")


def sign_padded(key: rsa.RSAPrivateKey, data: bytes) -> bytes:
    """Sign an encoded DigestInfo with RSA and PKCS#1 v1.5 padding."""
    padding = b"\xff" * (key.key_size // 8 - 3 - len(data))
    return compute_rsa(key, b"\0\x01" + padding + b"\0" + data)


def decrypt_padded(key: rsa.RSAPrivateKey, data: bytes) -> bytes:
    """Decrypt with RSA and remove the PKCS#1 v1.5 padding."""
    block = compute_rsa(key, data)
    end = block.find(b"\0", 2)
    if block[:2] != b"\0\x02" or end < 10:
        raise Refused("6a80")
    return block[end + 1 :]


def sign_hash(key: ec.EllipticCurvePrivateKey, digest: bytes) -> bytes:
    """Return the ECDSA signature of a digest in DER."""
    if len(digest) not in _HASHES:
        raise Refused("6700")
    return key.sign(digest, ec.ECDSA(Prehashed(_HASHES[len(digest)]())))


def compute_ecdh(key: ec.EllipticCurvePrivateKey, point: bytes) -> bytes:
    """Return the ECDH shared secret for the peer's uncompressed point."""
    return key.exchange(ec.ECDH(), ec.EllipticCurvePublicKey.from_encoded_point(key.curve, point))


class Card(abc.ABC):
    """An emulated card. A subclass has a method ``do_<instruction in hex>(p1, p2, body)`` for each of its commands.

    Attributes:
        ATR: The answer to reset, by which OpenSC chooses its driver.
        content: The card's persistent state, built from plain types.
    """

    ATR: ClassVar[bytes]

    def __init__(self, path: Path) -> None:
        """Load an emulated card's persistent state from the file ``path``, or start as a new card if it is missing."""
        self._path = path
        self._saved = b""
        self._chained = b""  # the data of an unfinished command chain
        self._left = b""  # the response data that GET RESPONSE has yet to fetch
        self.content: Any = pickle.loads(path.read_bytes()) if path.exists() else self.make_new()
        self.reset()

    @abc.abstractmethod
    def make_new(self) -> Any:
        """Return the persistent state of a new emulated card, such as its files, keys and PINs."""

    @abc.abstractmethod
    def reset(self) -> None:
        """Clear the state that a card loses without power."""

    def _save(self) -> None:
        """Write the card's state to its file if it has changed.

        If a test has scheduled the card's removal after a number of changes, reduce that number by one.
        """
        content = pickle.dumps(self.content)
        countdown = self._path.with_suffix(".pull")
        if content == self._saved:
            return

        self._saved = content
        temporary = self._path.with_suffix(".new")
        temporary.write_bytes(content)
        os.replace(temporary, self._path)
        if countdown.exists():
            countdown.write_text(str(int(countdown.read_text()) - 1))

    @property
    def pulled(self) -> bool:
        """Whether the card is out of its reader."""
        pull = self._path.with_suffix(".pull")
        return pull.exists() and int(pull.read_text()) <= 0

    def answer(self, command: bytes) -> bytes:
        """Execute an encoded ISO 7816-4 command on the emulated smart card; return its output and status bytes."""
        body = _read_body(command)
        if command[0] & 0x10:  # command chaining: more data follows
            self._chained += body
            return b"\x90\0"
        body = self._chained + body
        self._chained = b""

        try:
            handler = getattr(self, f"do_{command[1]:02x}", None)
            if handler is None:
                raise Refused("6d00")
            result = handler(command[2], command[3], body) or b""
            status = "9000"
        except Refused as refused:
            result = b""
            status = str(refused)
        if command[1] not in READ_ONLY_INSTRUCTIONS:
            self._save()

        if len(result) > 256 and not _has_extended_length(command):
            self._left = result[256:]
            result = result[:256]
            available = len(self._left) if len(self._left) < 256 else 0
            status = f"61{available:02x}"
        return bytes(result) + bytes.fromhex(status)

    def do_c0(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return the output that did not fit into the smart card's previous response. The arguments are unused."""
        left = self._left
        self._left = b""
        return left


def _has_extended_length(command: bytes) -> bool:
    """Return whether an encoded smart card command uses two-byte lengths, which allow responses of over 256 bytes."""
    return len(command) >= 7 and command[4] == 0


def _read_body(command: bytes) -> bytes:
    """Return the payload of an encoded smart card command, without its header and lengths (ISO 7816-4 section 5.2)."""
    if len(command) <= 5 or (_has_extended_length(command) and len(command) == 7):
        return b""
    if _has_extended_length(command):
        return command[7 : 7 + int.from_bytes(command[5:7], "big")]
    return command[5 : 5 + command[4]]


def _receive(connection: socket.socket, count: int) -> bytes:
    """Read exactly ``count`` bytes from the virtual smart card reader, and exit if it has closed the connection.

    TCP acknowledgements are sent at once, because the reader (vpcd) sends a length and otherwise waits 40 ms for the
    acknowledgement before it sends the command.
    """
    data = b""
    while len(data) < count:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        part = connection.recv(count - len(data))
        if not part:
            sys.exit("the reader has gone")
        data += part
    return data


def _connect(port: int) -> socket.socket:
    """Connect to the virtual smart card reader on a local TCP port, and retry until it is listening."""
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port))
        except ConnectionRefusedError:
            time.sleep(0.05)


def serve(kind: type[Card]) -> None:
    """Emulate a smart card of the class ``kind`` in a virtual card reader, until the reader disconnects.

    The command line gives the file with the card's state, and the reader's TCP port.
    """
    card = kind(Path(sys.argv[1]))
    connection = _connect(int(sys.argv[2]))
    while True:
        size = struct.unpack(">H", _receive(connection, 2))[0]
        message = _receive(connection, size)
        if message == b"\x04":
            answer = card.ATR
        elif len(message) == 1:  # 0 off, 1 on, 2 reset
            card.reset()
            continue
        else:
            answer = card.answer(message)
            if card.pulled:
                connection.close()
                while card.pulled:
                    time.sleep(0.01)
                connection = _connect(int(sys.argv[2]))
                card.reset()
                continue
        connection.sendall(struct.pack(">H", len(answer)) + answer)
