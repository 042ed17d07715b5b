# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Emulate a MyEID card as OpenSC's driver expects it. The user generates, uses and deletes keys.

RSA keys can be imported, but no key can be exported. The environment variable FULL sets the maximum number of files.
"""

from __future__ import annotations

import os
import secrets
import struct
from typing import Any

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from hsm import card_reader
from hsm.card_reader import Card, Refused, load_key, read_tlvs, serialize_key, write_tlv

AID = bytes.fromhex("a000000063504b43532d3135")
MASTER = (0x3F00,)
APPLICATION = (0x3F00, 0x5015)
DATA = 0x01
RSA_KEY = 0x11
EC_KEY = 0x22
DIRECTORY = 0x38
CURVES = {256: ec.SECP256R1(), 384: ec.SECP384R1(), 521: ec.SECP521R1()}


def build_directory(access: bytes) -> dict:
    """Return a new directory for the emulated smart card; ``access`` encodes which PIN each operation on it needs."""
    return {"type": DIRECTORY, "size": 0, "access": access, "more": b"\0\0", "data": b"", "key": None}


class MyEid(Card):
    """A MyEID card. Its ``content`` has the files by path, the PINs by number, and whether it is activated."""

    ATR = bytes.fromhex("3bf51800008131fe454d794549449a")

    def make_new(self) -> dict:
        """Return the stored state of a new emulated smart card: two empty directories, no PINs, and no PIN checks."""
        return self._initialise(bytes.fromhex("ffff000fff000fff"))

    def reset(self) -> None:
        """Simulate a smart card's power cycle: go to its root directory, and forget PIN logins and the selected key."""
        self._current: tuple[int, ...] = MASTER
        self._verified: set[int] = set()
        self._environment: dict[int, bytes] = {}

    @staticmethod
    def _initialise(data: bytes) -> dict:
        """Return the stored state of an empty emulated smart card, which has two directories and no PINs.

        Bytes 2 to 7 of ``data`` encode which PIN each operation on these directories needs.
        """
        return {
            "files": {MASTER: build_directory(data[2:5]), APPLICATION: build_directory(data[5:8])},
            "pins": {},
            "active": False,
        }

    def _allow(self, nibble: int) -> None:
        """Refuse the current smart card command unless the PIN with the number ``nibble`` has been entered.

        No PIN is needed if ``nibble`` is 0, or while the card is still being set up.
        """
        if self.content["active"] and nibble and nibble not in self._verified:
            raise Refused("6982")

    def _file(self) -> dict:
        """Return the file or directory of the emulated smart card that the client has made the current one."""
        file: dict = self.content["files"][self._current]
        return file

    def _folder(self) -> tuple[int, ...]:
        """Return the emulated smart card's current directory, as the numeric file IDs on the path from its root."""
        return self._current if self._file()["type"] == DIRECTORY else self._current[:-1]

    def do_a4(self, p1: int, p2: int, body: bytes) -> bytes:
        """Make a file or directory of the emulated smart card the current one, and return its encoded metadata.

        ``body`` names the file, and ``p1`` tells in which form, such as an absolute or a relative path. If ``p2`` is
        0x0C, the result is empty.
        """
        self._current = self._find(p1, body)
        if p2 == 0x0C:
            return b""

        file = self._file()
        state = b"\x07" if self.content["active"] else b"\x01"
        information = write_tlv(0x81, struct.pack(">H", file["size"]))
        information += write_tlv(0x82, bytes([file["type"]]))
        information += write_tlv(0x83, struct.pack(">H", self._current[-1]))
        information += write_tlv(0x86, file["access"])
        information += write_tlv(0x85, file["more"])
        information += write_tlv(0x8A, state)
        return write_tlv(0x6F, information)

    def _find(self, p1: int, body: bytes) -> tuple[int, ...]:
        """Look up a file on the emulated smart card, and return the numeric file IDs on its path from the root.

        ``p1`` tells how to read ``body``: 4 as an application's name, 8 as an absolute path, and 9 as a relative path.
        3 selects the parent directory. Other values look in the current directory and then in its parent.
        """
        if p1 == 4:
            if body != AID:
                raise Refused("6a82")
            return APPLICATION

        file_ids = struct.unpack(f">{len(body) // 2}H", body)
        directory = self._folder()
        if p1 == 3:  # the parent directory
            candidates = [directory[:-1] or MASTER]
        elif p1 == 8:  # a path from the master file
            candidates = [MASTER + file_ids]
        elif p1 == 9:  # a path from the current directory
            candidates = [directory + file_ids]
        elif file_ids in (MASTER, ()):
            candidates = [MASTER]
        else:
            candidates = [directory + file_ids, directory[:-1] + file_ids]

        for path in candidates:
            if path in self.content["files"]:
                return path
        raise Refused("6a82")

    def do_e0(self, p1: int, p2: int, body: bytes) -> None:
        """Create a file in the emulated smart card's current directory, and make it the current file.

        ``body`` encodes the file's ID, type, size and permissions. ``p1`` and ``p2`` are unused.
        """
        parameters = read_tlvs(body[2:])
        directory = self._folder()
        self._allow(self.content["files"][directory]["access"][0] >> 4)
        path = directory + struct.unpack(">H", parameters[0x83])
        if path in self.content["files"]:
            raise Refused("6a89")
        if len(self.content["files"]) >= int(os.environ.get("FULL", "1000")):
            raise Refused("6a84")

        size = int.from_bytes(parameters.get(0x80, parameters.get(0x81, b"")), "big")
        kind = parameters[0x82][0]
        self.content["files"][path] = {
            "type": kind,
            "size": size,
            "access": parameters[0x86],
            "more": parameters[0x85],
            "data": bytes(size) if kind == DATA else b"",
            "key": None,
        }
        self._current = path

    def do_e4(self, p1: int, p2: int, body: bytes) -> None:
        """Delete the emulated smart card's current file, or directory with its content. The arguments are unused."""
        self._allow(self._file()["access"][1] >> 4)
        deleted = self._current
        self._current = self._current[:-1]
        files = self.content["files"]
        self.content["files"] = {path: file for path, file in files.items() if path[: len(deleted)] != deleted}

    def do_b0(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return up to 256 bytes of the emulated smart card's current file, from the offset ``p1 * 256 + p2``."""
        file = self._file()
        start = p1 << 8 | p2
        if file["type"] != DATA:
            raise Refused("6981")
        self._allow(file["access"][0] >> 4)
        if start >= len(file["data"]):
            raise Refused("6b00")
        return bytes(file["data"][start : start + 256])

    def do_d6(self, p1: int, p2: int, body: bytes) -> None:
        """Write ``body`` into the emulated smart card's current file, at the offset ``p1 * 256 + p2``."""
        file = self._file()
        start = p1 << 8 | p2
        self._allow(file["access"][0] & 15)
        if start + len(body) > len(file["data"]):
            raise Refused("6700")
        file["data"] = file["data"][:start] + body + file["data"][start + len(body) :]

    def do_0e(self, p1: int, p2: int, body: bytes) -> None:
        """Fill the emulated smart card's current file with zeros, from the offset ``p1 * 256 + p2`` to its end."""
        start = p1 << 8 | p2
        self.do_d6(p1, p2, bytes(len(self._file()["data"]) - start))

    def do_84(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return eight random bytes, as a smart card does when asked for a challenge. The arguments are unused."""
        return secrets.token_bytes(8)

    def do_44(self, p1: int, p2: int, body: bytes) -> None:
        """End the emulated smart card's setup, so that it enforces PINs from now on. The arguments are unused."""
        self.content["active"] = True

    def _check_pin(self, number: int, pin: bytes, index: int = 0) -> None:
        """Verify a PIN (``index`` 0) or its PUK (``index`` 1), and update the retry counter."""
        record = self.content["pins"].get(number)
        if record is None:
            raise Refused("6a88")
        if not record["tries"][index]:
            raise Refused("6983")
        if pin != record["pins"][index]:
            record["tries"][index] -= 1
            raise Refused(f"63c{record['tries'][index]:x}")
        record["tries"][index] = record["most"][index]

    def do_20(self, p1: int, p2: int, body: bytes) -> None:
        """Log in to the emulated smart card with the PIN in ``body``; the low four bits of ``p2`` select which PIN.

        A wrong PIN raises Refused. An empty ``body`` only tests the login, and raises Refused if there is none.
        """
        number = p2 & 15
        if body:
            self._verified.discard(number)
            self._check_pin(number, body)
            self._verified.add(number)
        elif number not in self._verified:
            pins = self.content["pins"]
            raise Refused(f"63c{pins[number]['tries'][0]:x}" if number in pins else "6a88")

    def do_24(self, p1: int, p2: int, body: bytes) -> None:
        """Change a PIN of the emulated smart card; the low four bits of ``p2`` select which one.

        ``body`` has the old PIN and then the new one, in eight bytes each.
        """
        self._check_pin(p2 & 15, body[:8])
        self.content["pins"][p2 & 15]["pins"][0] = body[8:16]

    def do_2c(self, p1: int, p2: int, body: bytes) -> None:
        """Unblock a PIN of the emulated smart card and set its value; the low four bits of ``p2`` select which PIN.

        ``body`` has the unblocking code (PUK) and then the new PIN, in eight bytes each.
        """
        self._check_pin(p2 & 15, body[:8], 1)
        record = self.content["pins"][p2 & 15]
        record["pins"][0] = body[8:16]
        record["tries"][0] = record["most"][0]

    def do_2e(self, p1: int, p2: int, body: bytes) -> None:
        """Log out of the emulated smart card, so that all PINs must be entered again. The arguments are unused."""
        self._verified.clear()

    def do_da(self, p1: int, p2: int, body: bytes) -> None:
        """Store the setup data ``body`` on the emulated smart card, in the way that ``p2`` selects.

        0xE0 erases and initialises the card, 1 to 14 set the PIN with that number, and 0x80 to 0x87 import one
        component of an RSA key, such as a prime.
        """
        if p2 == 0xE0:
            self._allow(self.content["files"][MASTER]["access"][1] >> 4)
            self.content = self._initialise(body)
            self.reset()
        elif 1 <= p2 <= 14:
            tries = [body[16], body[17]]
            self.content["pins"][p2] = {"pins": [body[:8], body[8:16]], "tries": tries, "most": list(tries)}
        elif p2 in range(0x80, 0x88):
            self._put_key(p2, body)
        else:
            raise Refused("6a81")

    def _put_key(self, part: int, body: bytes) -> None:
        """Import one RSA key component, which the tag ``part`` identifies, into the card's selected key file.

        The key is complete once the public exponent (0x81) and both primes (0x83, 0x84) have arrived.
        """
        file = self._file()
        self._allow(file["access"][1] & 15)
        if file["type"] != RSA_KEY:
            raise Refused("6981")

        parts = file.setdefault("parts", {})
        parts[part] = int.from_bytes(body, "big")
        if {0x81, 0x83, 0x84} <= set(parts):
            e = parts[0x81]
            p = parts[0x83]
            q = parts[0x84]
            d = pow(e, -1, (p - 1) * (q - 1))
            crt_values = (d % (p - 1), d % (q - 1), pow(q, -1, p))
            public_numbers = rsa.RSAPublicNumbers(e, p * q)
            file["key"] = serialize_key(rsa.RSAPrivateNumbers(p, q, d, *crt_values, public_numbers).private_key())

    def do_ca(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return the information about the emulated smart card or its current key that ``p2`` selects.

        0xA0 is the card's version, and 0xAA its capabilities. 1 is the RSA modulus, 2 the RSA public exponent, and 0x86
        the EC public point.
        """
        if p2 == 0xA0:
            return bytes([0, 0, 0, 0, 0, 4, 5, 5, *range(10), 0, 0])
        if p2 == 0xAA:
            return struct.pack(">BHHHHH", 1, 0x09, 4096, 0, 0, 521)
        public = load_key(self._file()["key"]).public_key()
        if p2 == 0x01:
            return bytes(public.public_numbers().n.to_bytes(public.key_size // 8, "big"))
        if p2 == 0x02:
            return b"\x01\x00\x01"
        if p2 == 0x86:
            return write_tlv(0x86, public.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint))
        raise Refused("6a88")

    def do_46(self, p1: int, p2: int, body: bytes) -> None:
        """Generate an RSA or EC key in the emulated smart card's current file, whose metadata gives type and size.

        The arguments are unused.
        """
        file = self._file()
        self._allow(file["access"][1] & 15)
        if file["type"] == RSA_KEY:
            file["key"] = serialize_key(rsa.generate_private_key(65537, file["size"]))
        elif file["type"] == EC_KEY and file["size"] in CURVES:
            file["key"] = serialize_key(ec.generate_private_key(CURVES[file["size"]]))
        else:
            raise Refused("6a80")

    def do_22(self, p1: int, p2: int, body: bytes) -> None:
        """Remember the key and algorithm that ``body`` names for the emulated smart card's next operations."""
        self._environment = read_tlvs(body)

    def _use_key(self) -> tuple[Any, int]:
        """Return the private key and the algorithm's code that the client has chosen on the emulated smart card.

        Raise Refused if the key does not exist, or if the PIN that protects it has not been entered.
        """
        path = self._folder() + struct.unpack(">H", self._environment[0x81])
        file = self.content["files"].get(path)
        if file is None:
            raise Refused("6a82")
        self._allow(file["access"][0] >> 4)
        if file["more"][0] >> 4:  # CKA_ALWAYS_AUTHENTICATE: the PIN is good for one use
            self._verified.discard(file["more"][0] >> 4)
        return load_key(file["key"]), self._environment.get(0x80, b"\0")[0]

    def do_2a(self, p1: int, p2: int, body: bytes) -> bytes:
        """Sign or decrypt ``body`` with the previously chosen key of the emulated smart card, and return the result.

        ``(p1, p2)`` is (0x9E, 0x9A) to sign, and (0x80, 0x86) to decrypt.
        """
        key, algorithm = self._use_key()
        padded = algorithm & 2
        if (p1, p2) == (0x9E, 0x9A):
            if isinstance(key, ec.EllipticCurvePrivateKey):
                return card_reader.sign_hash(key, body[-64:])
            return card_reader.sign_padded(key, body) if padded else card_reader.compute_rsa(key, body)
        if (p1, p2) == (0x80, 0x86) and isinstance(key, rsa.RSAPrivateKey):
            return card_reader.decrypt_padded(key, body[1:]) if padded else card_reader.compute_rsa(key, body[1:])
        raise Refused("6a86")

    def do_86(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return the ECDH secret of the emulated smart card's chosen key and the peer's public point in ``body``."""
        key, _algorithm = self._use_key()
        template = read_tlvs(read_tlvs(body)[0x7C])
        return card_reader.compute_ecdh(key, template[0x85])


if __name__ == "__main__":
    card_reader.serve(MyEid)
