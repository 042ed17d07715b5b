# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the public facts of a ``TSS2 PRIVATE KEY`` file, whose private key only its TPM can decrypt.

The file is a SEQUENCE that ends with TPM2B_PUBLIC and TPM2B_PRIVATE (TPM 2.0 Library, part 2). No TPM is needed.
"""

from __future__ import annotations

from dataclasses import replace

from ..._base import algorithms
from ..._base.errors import FormatError, KeyUnreadable
from ..._protocol.private_key_info import TSS2
from ..keys import der, identity, pem
from .found_keys import FoundKey, read_public_facts

_RSA = 0x01
_ECC = 0x23
_NULL = 0x10
_RSAES = 0x15
_ECDAA = 0x1A
_DECRYPT = 1 << 17
_SIGN = 1 << 18
#: By TPM_ECC_CURVE, the algorithm and the size of a coordinate.
_CURVES = {3: ("ec-p256", 32), 4: ("ec-p384", 48), 5: ("ec-p521", 66)}


def read(block: pem.RawBlock) -> FoundKey:
    """Describe the key by its public key and usage, or by the reason why they cannot be read."""
    try:
        fields = der.read_sequence(block.content)
        if len(fields) < 4:
            raise FormatError("it is truncated")
        public_area = _Reader(fields[-2].expect(der.OCTET_STRING).body).read_sized()
        public_key, attributes = _read_public_area(_Reader(public_area))
        facts = read_public_facts(public_key, TSS2)
    except FormatError as error:
        return FoundKey(TSS2, True, error=KeyUnreadable(f"it is bound to a TPM, and has no key ID: {error}"))

    # Most tools allow both operations by default, which shows no usage.
    usages = {_SIGN: "signature", _DECRYPT: algorithms.find_nonsigning_usage(facts.algorithm)}
    return FoundKey(TSS2, True, replace(facts, bound_usage=usages.get(attributes & (_SIGN | _DECRYPT))))


class _Reader:
    """Reads the fields of a TPM structure in order."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    def read_bytes(self, size: int) -> bytes:
        """Return the next bytes; raise FormatError if there are too few."""
        if len(self._data) < size:
            raise FormatError("it is truncated")
        value = self._data[:size]
        self._data = self._data[size:]
        return value

    def read_number(self, size: int = 2) -> int:
        """Return the next big-endian number."""
        return int.from_bytes(self.read_bytes(size), "big")

    def read_sized(self) -> bytes:
        """Return the content of the next TPM2B."""
        return self.read_bytes(self.read_number())

    def skip_scheme(self) -> None:
        """Skip a scheme and its parameters, which for most schemes are one hash algorithm."""
        sizes = {_NULL: 0, _RSAES: 0, _ECDAA: 4}
        self.read_bytes(sizes.get(self.read_number(), 2))


def _read_public_area(reader: _Reader) -> tuple[bytes, int]:
    """Return the DER public key and the attributes of a TPMT_PUBLIC."""
    key_type = reader.read_number()
    if key_type not in (_RSA, _ECC):
        raise FormatError("it holds sealed data or a symmetric key")
    reader.read_number()  # nameAlg
    attributes = reader.read_number(4)
    reader.read_sized()  # authPolicy
    if reader.read_number() != _NULL:  # the cipher of a storage key
        reader.read_bytes(4)
    reader.skip_scheme()
    if key_type == _RSA:
        return _read_rsa_key(reader), attributes
    return _read_ec_key(reader), attributes


def _read_rsa_key(reader: _Reader) -> bytes:
    reader.read_number()  # keyBits
    exponent = reader.read_number(4) or 65537
    return identity.encode_rsa_public_key(int.from_bytes(reader.read_sized(), "big"), exponent)


def _read_ec_key(reader: _Reader) -> bytes:
    curve = reader.read_number()
    if curve not in _CURVES:
        raise FormatError("its curve is not supported")
    algorithm, size = _CURVES[curve]
    reader.skip_scheme()  # kdf
    x = reader.read_sized().rjust(size, b"\0")
    y = reader.read_sized().rjust(size, b"\0")
    return identity.encode_ec_public_key(algorithms.BY_NAME[algorithm].oid, b"\x04" + x + y)
