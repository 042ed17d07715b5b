# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reproduce the object files that SoftHSM 2 leaves when it is killed in C_UnwrapKey or C_CreateObject.

SoftHSM writes a private key's label, ID and usage flags in one transaction and its key material in the next. Between
the two, the key material is empty. A file consists of a generation number and then the type, kind and value of each
attribute (SoftHSM's ObjectFile.cpp). Every integer has 8 bytes.
"""

from __future__ import annotations

from pathlib import Path

_BOOL = 1
_NUMBER = 2
_BYTES = 3
_TEMPLATE = 4
_MECHANISMS = 5
#: Values of these kinds have a length prefix. This is the size in bytes of the unit that the prefix counts.
_LENGTH_UNITS = {_BYTES: 1, _TEMPLATE: 1, _MECHANISMS: 8}
_CLASS = 0x0
_KEY_TYPE = 0x100
_PRIVATE_KEY = 3
#: The attributes with key material: CKA_EC_PARAMS, CKA_VALUE, and CKA_MODULUS to CKA_COEFFICIENT.
_KEY_MATERIAL_ATTRIBUTES = (0x180, 0x11, *range(0x120, 0x129))


def parse_attributes(content: bytes) -> list[tuple[int, int, bytes]]:
    """Parse the file of a PKCS#11 object in SoftHSM; return each attribute's CKA number, data type code and value."""
    offset = 8
    attributes = []
    while offset < len(content):
        attribute_type = int.from_bytes(content[offset : offset + 8], "big")
        kind = int.from_bytes(content[offset + 8 : offset + 16], "big")
        offset += 16
        size = {_BOOL: 1, _NUMBER: 8}.get(kind)
        if size is None:
            size = _LENGTH_UNITS[kind] * int.from_bytes(content[offset : offset + 8], "big")
            offset += 8
        attributes.append((attribute_type, kind, content[offset : offset + size]))
        offset += size
    return attributes


def _encode_object(generation: bytes, attributes: list[tuple[int, int, bytes]]) -> bytes:
    """Return the content of the file in which SoftHSM stores a PKCS#11 object.

    ``generation`` is the file's leading change counter. Each attribute is its CKA number, data type code and value.
    """
    parts = [generation]
    for attribute_type, kind, value in attributes:
        parts.append(attribute_type.to_bytes(8, "big"))
        parts.append(kind.to_bytes(8, "big"))
        if kind in _LENGTH_UNITS:
            length = len(value) // _LENGTH_UNITS[kind]
            parts.append(length.to_bytes(8, "big"))
        parts.append(value)
    return b"".join(parts)


def erase_key_material(path: Path) -> bool:
    """Empty the key values in a SoftHSM object's file if it holds a private key, and return whether it holds one."""
    content = path.read_bytes()
    attributes = parse_attributes(content)
    assert _encode_object(content[:8], attributes) == content
    if (_CLASS, _NUMBER, _PRIVATE_KEY.to_bytes(8, "big")) not in attributes:
        return False

    emptied = []
    for attribute_type, kind, value in attributes:
        new_value = b"" if attribute_type in _KEY_MATERIAL_ATTRIBUTES else value
        emptied.append((attribute_type, kind, new_value))
    path.write_bytes(_encode_object(content[:8], emptied))
    return True
