# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create a key file whose private key does not match its public key."""

from __future__ import annotations

from pathlib import Path

from asn1crypto import keys, pem

_PRIVATE_FIELDS = {
    "rsa": ("private_exponent", "prime1", "prime2", "exponent1", "exponent2", "coefficient"),
    "ec": ("private_key",),
}


def replace_private_numbers(path: Path, other: Path) -> None:
    """Replace the private numbers in a key file with those of ``other``. Its public key and key ID are unchanged."""
    key = _read_private_key(path)
    other_key = _read_private_key(other)
    numbers = key["private_key"].parsed
    for name in _PRIVATE_FIELDS[key.algorithm]:
        numbers[name] = other_key["private_key"].parsed[name]
    key["private_key"] = numbers
    path.write_bytes(pem.armor("PRIVATE KEY", key.dump()))


def _read_private_key(path: Path) -> keys.PrivateKeyInfo:
    _label, _headers, der = pem.unarmor(path.read_bytes())
    return keys.PrivateKeyInfo.load(der)
