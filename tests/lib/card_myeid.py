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

import card_reader
from card_reader import Card, Refused, load_key, read_tlvs, serialize_key, write_tlv
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

AID = bytes.fromhex("a000000063504b43532d3135")
MASTER = (0x3F00,)
APPLICATION = (0x3F00, 0x5015)
DATA = 0x01
RSA_KEY = 0x11
EC_KEY = 0x22
DIRECTORY = 0x38
CURVES = {256: ec.SECP256R1(), 384: ec.SECP384R1(), 521: ec.SECP521R1()}


def build_directory(access: bytes) -> dict:
    """Return a new dedicated file (a directory on the card) with these access conditions."""
    return {"type": DIRECTORY, "size": 0, "access": access, "more": b"\0\0", "data": b"", "key": None}


class MyEid(Card):
    """A MyEID card. Its ``content`` has the files by path, the PINs by number, and whether it is activated."""

    ATR = bytes.fromhex("3bf51800008131fe454d794549449a")

    def make_new(self) -> dict:
        """Return the persistent state of a new MyEID card: two empty directories, no PINs, and not activated."""
        return self._initialise(bytes.fromhex("ffff000fff000fff"))

    def reset(self) -> None:
        """Simulate a power cycle: select the master file, and forget verified PINs and the selected key."""
        self._current: tuple[int, ...] = MASTER
        self._verified: set[int] = set()
        self._environment: dict[int, bytes] = {}

    @staticmethod
    def _initialise(data: bytes) -> dict:
        """Return the content of an empty card, with the access conditions in the initialisation data."""
        return {
            "files": {MASTER: build_directory(data[2:5]), APPLICATION: build_directory(data[5:8])},
            "pins": {},
            "active": False,
        }

    def _allow(self, nibble: int) -> None:
        """Refuse the command unless the PIN with the number ``nibble`` is verified; 0 means that none is needed."""
        if self.content["active"] and nibble and nibble not in self._verified:
            raise Refused("6982")

    def _file(self) -> dict:
        """Return the selected file."""
        file: dict = self.content["files"][self._current]
        return file

    def _folder(self) -> tuple[int, ...]:
        """Return the path of the selected directory, or of the directory that contains the selected file."""
        return self._current if self._file()["type"] == DIRECTORY else self._current[:-1]

    def do_a4(self, p1: int, p2: int, body: bytes) -> bytes:
        """Handle SELECT, and return the file control information unless P2 declines it."""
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
        """Return the path of the file that a SELECT command refers to."""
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
        """Handle CREATE FILE."""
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
        """Handle DELETE FILE, which also deletes the files in a directory."""
        self._allow(self._file()["access"][1] >> 4)
        deleted = self._current
        self._current = self._current[:-1]
        files = self.content["files"]
        self.content["files"] = {path: file for path, file in files.items() if path[: len(deleted)] != deleted}

    def do_b0(self, p1: int, p2: int, body: bytes) -> bytes:
        """Handle READ BINARY."""
        file = self._file()
        start = p1 << 8 | p2
        if file["type"] != DATA:
            raise Refused("6981")
        self._allow(file["access"][0] >> 4)
        if start >= len(file["data"]):
            raise Refused("6b00")
        return bytes(file["data"][start : start + 256])

    def do_d6(self, p1: int, p2: int, body: bytes) -> None:
        """Handle UPDATE BINARY."""
        file = self._file()
        start = p1 << 8 | p2
        self._allow(file["access"][0] & 15)
        if start + len(body) > len(file["data"]):
            raise Refused("6700")
        file["data"] = file["data"][:start] + body + file["data"][start + len(body) :]

    def do_0e(self, p1: int, p2: int, body: bytes) -> None:
        """Handle ERASE BINARY."""
        start = p1 << 8 | p2
        self.do_d6(p1, p2, bytes(len(self._file()["data"]) - start))

    def do_84(self, p1: int, p2: int, body: bytes) -> bytes:
        """Handle GET CHALLENGE."""
        return secrets.token_bytes(8)

    def do_44(self, p1: int, p2: int, body: bytes) -> None:
        """Handle ACTIVATE, after which the access conditions apply."""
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
        """Handle VERIFY. Without data, only report whether the PIN is verified."""
        number = p2 & 15
        if body:
            self._verified.discard(number)
            self._check_pin(number, body)
            self._verified.add(number)
        elif number not in self._verified:
            pins = self.content["pins"]
            raise Refused(f"63c{pins[number]['tries'][0]:x}" if number in pins else "6a88")

    def do_24(self, p1: int, p2: int, body: bytes) -> None:
        """Handle CHANGE REFERENCE DATA, which changes a PIN."""
        self._check_pin(p2 & 15, body[:8])
        self.content["pins"][p2 & 15]["pins"][0] = body[8:16]

    def do_2c(self, p1: int, p2: int, body: bytes) -> None:
        """Handle RESET RETRY COUNTER, which sets a new PIN after verifying the PUK."""
        self._check_pin(p2 & 15, body[:8], 1)
        record = self.content["pins"][p2 & 15]
        record["pins"][0] = body[8:16]
        record["tries"][0] = record["most"][0]

    def do_2e(self, p1: int, p2: int, body: bytes) -> None:
        """Handle the card's logout command (instruction 0x2E): forget all verified PINs."""
        self._verified.clear()

    def do_da(self, p1: int, p2: int, body: bytes) -> None:
        """Handle PUT DATA: initialise the card, set a PIN, or import a component of an RSA key."""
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
        """Handle GET DATA: return the version, the capabilities, or a component of the selected public key."""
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
        """Handle GENERATE ASYMMETRIC KEY PAIR."""
        file = self._file()
        self._allow(file["access"][1] & 15)
        if file["type"] == RSA_KEY:
            file["key"] = serialize_key(rsa.generate_private_key(65537, file["size"]))
        elif file["type"] == EC_KEY and file["size"] in CURVES:
            file["key"] = serialize_key(ec.generate_private_key(CURVES[file["size"]]))
        else:
            raise Refused("6a80")

    def do_22(self, p1: int, p2: int, body: bytes) -> None:
        """Handle MANAGE SECURITY ENVIRONMENT, which selects the key for the next operation."""
        self._environment = read_tlvs(body)

    def _use_key(self) -> tuple[Any, int]:
        """Check access to the key that MANAGE SECURITY ENVIRONMENT selected; return it and the algorithm reference."""
        path = self._folder() + struct.unpack(">H", self._environment[0x81])
        file = self.content["files"].get(path)
        if file is None:
            raise Refused("6a82")
        self._allow(file["access"][0] >> 4)
        if file["more"][0] >> 4:  # CKA_ALWAYS_AUTHENTICATE: the PIN is good for one use
            self._verified.discard(file["more"][0] >> 4)
        return load_key(file["key"]), self._environment.get(0x80, b"\0")[0]

    def do_2a(self, p1: int, p2: int, body: bytes) -> bytes:
        """Handle PERFORM SECURITY OPERATION: sign or decrypt."""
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
        """Handle GENERAL AUTHENTICATE: compute an ECDH shared secret."""
        key, _algorithm = self._use_key()
        template = read_tlvs(read_tlvs(body)[0x7C])
        return card_reader.compute_ecdh(key, template[0x85])


if __name__ == "__main__":
    card_reader.serve(MyEid)
