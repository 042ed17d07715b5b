# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Emulate the parts of the OpenPGP card specification 3.4 that OpenSC uses. The card has three keys, one per role.

Generating a key requires the admin PIN (12345678), and using it requires the user PIN (123456). RSA decryption supports
only PKCS#1 v1.5.
"""

from __future__ import annotations

from typing import Any

from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from hsm import card_reader
from hsm.card_reader import Card, Refused, load_key, read_tlvs, serialize_key, write_tlv

AID = bytes.fromhex("d2760001240103040000c0ffee010000")
HISTORICAL_BYTES = bytes.fromhex("0031e473fb11ff059000")
SIGN = 0xB6
DECRYPT = 0xB8
AUTHENTICATE = 0xA4
#: By role, the tag of the data object with the key's algorithm attributes.
ALGORITHM_TAGS = {SIGN: 0xC1, DECRYPT: 0xC2, AUTHENTICATE: 0xC3}
RSA = {bits: b"\x01" + bits.to_bytes(2, "big") + b"\0\x20\0" for bits in (2048, 3072, 4096)}
#: The OID of P-256.
CURVE = bytes.fromhex("2a8648ce3d030107")
#: By tag, the supported algorithm attributes. 0x13 is ECDSA, and 0x12 is ECDH.
SUPPORTED_ALGORITHMS = {
    0xC1: [*RSA.values(), b"\x13" + CURVE],
    0xC2: [*RSA.values(), b"\x12" + CURVE],
    0xC3: [*RSA.values(), b"\x13" + CURVE],
}
USER = "user"
ADMIN = "admin"


def _encode_supported_algorithms() -> bytes:
    """Return the algorithms that the emulated OpenPGP card supports for each of its three keys, encoded in BER-TLV."""
    encoded = b""
    for tag, supported in SUPPORTED_ALGORITHMS.items():
        for attributes in supported:
            encoded += write_tlv(tag, attributes)
    return encoded


class OpenPgp(Card):
    """An OpenPGP card. Its ``content`` has the data objects by tag, the keys by role, the PINs and retry counters."""

    ATR = bytes.fromhex("3bda18ff81b1fe751f030031f573c001600090001c")

    def make_new(self) -> dict:
        """Return the persistent state of a new OpenPGP card: default data objects and PINs, and no keys."""
        data = {0x5B: b"", 0x5F2D: b"", 0x5F35: b"9", 0x5E: b"", 0x5F50: b"", 0xC4: bytes.fromhex("007f7f7f030003")}
        for tag in ALGORITHM_TAGS.values():
            data[tag] = RSA[2048]
        for tag in range(0xC7, 0xCD):  # fingerprints
            data[tag] = bytes(20)
        for tag in range(0xCE, 0xD1):  # generation times
            data[tag] = bytes(4)
        return {"data": data, "keys": {}, "pins": {USER: b"123456", ADMIN: b"12345678"}, "tries": {USER: 3, ADMIN: 3}}

    def reset(self) -> None:
        """Simulate a power cycle: forget the verified PINs and the selected certificate."""
        self._verified: set[int] = set()
        self._certificate = 0

    def do_a4(self, p1: int, p2: int, body: bytes) -> bytes:
        """Answer a client's request to open an application on the emulated smart card: return the application's ID.

        Raise Refused unless ``p1`` is 4 (lookup by ID) and ``body`` is a prefix of the OpenPGP application's ID.
        """
        if p1 != 4 or not body or not AID.startswith(body):
            raise Refused("6a82")
        return write_tlv(0x6F, write_tlv(0x4F, AID))

    def do_a5(self, p1: int, p2: int, body: bytes) -> None:
        """Choose, by the index ``p1``, which of the emulated card's three certificates is read or written next."""
        self._certificate = p1

    def do_ca(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return the emulated OpenPGP card's data item, such as a certificate, with the number ``p1 * 256 + p2``."""
        tag = p1 << 8 | p2
        data = self.content["data"]
        if tag == 0x7F21:
            return bytes(data.get((tag, self._certificate), b""))

        builders = {
            0x4F: lambda: AID,
            0x5F52: lambda: HISTORICAL_BYTES,
            0x65: lambda: b"".join(write_tlv(part, data[part]) for part in (0x5B, 0x5F2D, 0x5F35)),
            0x6E: self._describe,
            0x7A: lambda: write_tlv(0x93, bytes(3)),
            0xFA: _encode_supported_algorithms,
        }
        if tag in builders:
            return builders[tag]()
        if tag not in data:
            raise Refused("6a88")
        return bytes(data[tag])

    def _describe(self) -> bytes:
        """Return the emulated OpenPGP card's ID, key algorithms, key fingerprints and PIN status in BER-TLV."""
        data = self.content["data"]
        tries = self.content["tries"]
        status = data[0xC4][:4] + bytes([tries[USER], 0, tries[ADMIN]])
        inner = write_tlv(0xC0, bytes.fromhex("7d00ffffffffffff0001"))
        inner += b"".join(write_tlv(tag, data[tag]) for tag in ALGORITHM_TAGS.values()) + write_tlv(0xC4, status)
        inner += write_tlv(0xC5, b"".join(data[tag] for tag in (0xC7, 0xC8, 0xC9)))
        inner += write_tlv(0xC6, b"".join(data[tag] for tag in (0xCA, 0xCB, 0xCC)))
        inner += write_tlv(0xCD, b"".join(data[tag] for tag in (0xCE, 0xCF, 0xD0)))
        lengths = write_tlv(0x7F66, bytes.fromhex("0202ffff0202ffff"))
        return write_tlv(0x73, write_tlv(0x4F, AID) + write_tlv(0x5F52, HISTORICAL_BYTES) + lengths + inner)

    def do_da(self, p1: int, p2: int, body: bytes) -> None:
        """Store ``body`` as the emulated OpenPGP card's data item with the number ``p1 * 256 + p2``.

        This needs the admin PIN. Changing the item that sets a key's algorithm deletes that key.
        """
        tag = p1 << 8 | p2
        self._require(0x83)
        roles = {algorithm: role for role, algorithm in ALGORITHM_TAGS.items()}
        if tag in roles and body != self.content["data"][tag]:
            self.content["keys"].pop(roles[tag], None)
        if tag == 0x7F21:
            self.content["data"][tag, self._certificate] = body
        else:
            self.content["data"][tag] = body

    def do_20(self, p1: int, p2: int, body: bytes) -> None:
        """Log in to the emulated OpenPGP card with the PIN in ``body``, or log out if ``p1`` is 0xFF.

        ``p2`` is 0x81 for signing, 0x82 for other user operations, and 0x83 for administration. A wrong PIN raises
        Refused. An empty ``body`` only tests the login, and raises Refused if there is none.
        """
        if p1 == 0xFF:
            self._verified.discard(p2)
            return
        who = ADMIN if p2 == 0x83 else USER
        tries = self.content["tries"]
        if not body:
            if p2 in self._verified:
                return
            raise Refused(f"63c{tries[who]}")
        if not tries[who]:
            raise Refused("6983")
        if body != self.content["pins"][who]:
            tries[who] -= 1
            raise Refused(f"63c{tries[who]}" if tries[who] else "6983")
        tries[who] = 3
        self._verified.add(p2)

    def _require(self, number: int) -> None:
        """Refuse the current smart card command unless the client has entered the PIN for the purpose ``number``.

        The purposes are 0x81 for signing, 0x82 for other user operations, and 0x83 for administration.
        """
        if number not in self._verified:
            raise Refused("6982")

    def do_47(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return an encoded public key of the emulated OpenPGP card; if ``p1`` is 0x80, generate a new key pair first.

        The first byte of ``body`` selects the signing, decryption or authentication key.
        """
        role = body[0]
        if p1 == 0x80:
            self._require(0x83)
            algorithm = self.content["data"][ALGORITHM_TAGS[role]]
            if algorithm[0] == 1:
                key: Any = rsa.generate_private_key(65537, int.from_bytes(algorithm[1:3], "big"))
            else:
                key = ec.generate_private_key(ec.SECP256R1())
            self.content["keys"][role] = serialize_key(key)
        elif role not in self.content["keys"]:
            raise Refused("6a88")

        public = load_key(self.content["keys"][role]).public_key()
        if isinstance(public, ec.EllipticCurvePublicKey):
            point = public.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
            return write_tlv(0x7F49, write_tlv(0x86, point))
        modulus = public.public_numbers().n.to_bytes(public.key_size // 8, "big")
        return write_tlv(0x7F49, write_tlv(0x81, modulus) + write_tlv(0x82, b"\x01\0\x01"))

    def do_2a(self, p1: int, p2: int, body: bytes) -> bytes:
        """Sign, decrypt or derive an ECDH secret from ``body`` on the emulated OpenPGP card, and return the result.

        ``(p1, p2)`` is (0x9E, 0x9A) to sign, and (0x80, 0x86) to decrypt with RSA or to derive with an EC key.
        """
        if (p1, p2) == (0x9E, 0x9A):
            self._require(0x81)
            return self._sign(SIGN, body)
        if (p1, p2) != (0x80, 0x86):
            raise Refused("6a86")
        self._require(0x82)
        key = load_key(self.content["keys"].get(DECRYPT))
        if isinstance(key, rsa.RSAPrivateKey):
            return card_reader.decrypt_padded(key, body[1:])
        cipher_object = read_tlvs(read_tlvs(body)[0xA6])
        peer_key = read_tlvs(cipher_object[0x7F49])
        return card_reader.compute_ecdh(key, peer_key[0x86])

    def do_88(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return the signature of ``body`` by the emulated OpenPGP card's authentication key; needs the user PIN."""
        self._require(0x82)
        return self._sign(AUTHENTICATE, body)

    def _sign(self, role: int, data: bytes) -> bytes:
        """Sign a DigestInfo (RSA) or a digest (ECDSA, returned as r and s) with the card's key in the slot ``role``."""
        key = load_key(self.content["keys"].get(role))
        if isinstance(key, rsa.RSAPrivateKey):
            return card_reader.sign_padded(key, data)
        signature = card_reader.sign_hash(key, data)
        r, s = decode_dss_signature(signature)
        return bytes(r.to_bytes(32, "big") + s.to_bytes(32, "big"))


if __name__ == "__main__":
    card_reader.serve(OpenPgp)
