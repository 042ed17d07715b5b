# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Emulate the parts of a PIV card (NIST SP 800-73-4) that OpenSC uses. A new card already has keys and certificates.

The PIN is 123456, and the signature key (9C) requires it for every use. RSA operations are raw, so RSA-OAEP works.
"""

from __future__ import annotations

import datetime
import secrets
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import Encoding

from hsm import card_reader
from hsm.card_reader import Card, Refused, load_key, read_tlvs, serialize_key, write_tlv

AID = bytes.fromhex("a000000308000010000100")
PIN = b"123456\xff\xff"
# Key references.
AUTHENTICATION = 0x9A
SIGNATURE = 0x9C
MANAGEMENT = 0x9D
#: By key reference, the tag of the key's certificate.
CERTIFICATE_TAGS = {AUTHENTICATION: 0x5FC105, SIGNATURE: 0x5FC10A, MANAGEMENT: 0x5FC10B}
DISCOVERY = bytes.fromhex("7e124f0ba0000003080000100001005f2f024000")


def build_certificate(name: str, key: Any, signs: bool) -> bytes:
    """Return a self-signed DER certificate, either for digital signatures or for key encipherment."""
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    now = datetime.datetime.now(datetime.timezone.utc)
    usage = x509.KeyUsage(
        digital_signature=signs,
        key_encipherment=not signs,
        content_commitment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), x509.random_serial_number())
    builder = builder.not_valid_before(now).not_valid_after(now + datetime.timedelta(days=30))
    builder = builder.add_extension(usage, critical=True)
    return builder.sign(key, hashes.SHA256()).public_bytes(Encoding.DER)


class Piv(Card):
    """A PIV card. Its ``content`` has the data objects by tag, the keys by reference, and the PIN's retry counter."""

    ATR = bytes.fromhex("3bf81300008131fe15597562696b657934d4")  # a YubiKey 4's

    def make_new(self) -> dict:
        """Return the persistent state of a new PIV card, with three generated keys and their certificates."""
        keys = {
            AUTHENTICATION: ec.generate_private_key(ec.SECP256R1()),
            SIGNATURE: rsa.generate_private_key(65537, 2048),
            MANAGEMENT: rsa.generate_private_key(65537, 2048),
        }
        data = {0x5FC102: write_tlv(0x30, bytes(25)) + write_tlv(0x34, secrets.token_bytes(16)) + b"\xfe\0"}
        for reference, key in keys.items():
            certificate = build_certificate(f"{reference:x}", key, reference != MANAGEMENT)
            data[CERTIFICATE_TAGS[reference]] = write_tlv(0x70, certificate) + b"\x71\x01\0\xfe\0"
        return {"data": data, "keys": {reference: serialize_key(key) for reference, key in keys.items()}, "tries": 3}

    def reset(self) -> None:
        """Simulate a power cycle: forget that the PIN was verified."""
        self._verified = False
        self._fresh = False  # whether no key has been used since the PIN was verified

    def do_a4(self, p1: int, p2: int, body: bytes) -> bytes:
        """Answer a client's request to open an application on the emulated smart card: return the application's ID.

        Raise Refused unless ``p1`` is 4 (lookup by ID) and ``body`` is a prefix of the PIV application's ID.
        """
        if p1 != 4 or not body or not AID.startswith(body):
            raise Refused("6a82")
        return write_tlv(0x61, write_tlv(0x4F, AID[5:]) + write_tlv(0x79, write_tlv(0x4F, AID[:5])))

    def do_cb(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return the emulated PIV card's data item, such as a certificate, whose number is encoded in ``body``."""
        tag = int.from_bytes(read_tlvs(body)[0x5C], "big")
        if tag == 0x7E:
            return DISCOVERY
        if tag not in self.content["data"]:
            raise Refused("6a82")
        return write_tlv(0x53, self.content["data"][tag])

    def do_20(self, p1: int, p2: int, body: bytes) -> None:
        """Log in to the emulated PIV smart card with the PIN in ``body``, or log out if ``p1`` is 0xFF.

        ``p2`` must be 0x80, the number of the user PIN. A wrong PIN raises Refused. An empty ``body`` only tests the
        login, and raises Refused if there is none.
        """
        if p2 != 0x80:
            raise Refused("6a88")
        if p1 == 0xFF:
            self._verified = False
            return
        if not body:
            if self._verified:
                return
            raise Refused(f"63c{self.content['tries']}")

        if not self.content["tries"]:
            raise Refused("6983")
        if body != PIN:
            self.content["tries"] -= 1
            raise Refused(f"63c{self.content['tries']}")
        self.content["tries"] = 3
        self._verified = True
        self._fresh = True

    def do_fd(self, p1: int, p2: int, body: bytes) -> bytes:
        """Return a fixed YubiKey firmware version, which Yubico's library asks a card for. The arguments are unused."""
        return bytes([4, 3, 5])

    def do_87(self, p1: int, p2: int, body: bytes) -> bytes:
        """Use the emulated PIV card's private key number ``p2`` on the input in ``body``; return the encoded result.

        An RSA key signs or decrypts without padding. An EC key derives an ECDH secret if the input is a public point,
        and otherwise signs it.
        """
        key = load_key(self.content["keys"].get(p2))
        if not self._verified or (p2 == SIGNATURE and not self._fresh):
            raise Refused("6982")
        self._fresh = False
        template = read_tlvs(read_tlvs(body)[0x7C])
        if isinstance(key, rsa.RSAPrivateKey):
            result = card_reader.compute_rsa(key, template[0x81])
        elif 0x85 in template:
            result = card_reader.compute_ecdh(key, template[0x85])
        else:
            result = card_reader.sign_hash(key, template[0x81])
        return write_tlv(0x7C, write_tlv(0x82, result))


if __name__ == "__main__":
    card_reader.serve(Piv)
