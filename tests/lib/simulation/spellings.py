# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ways in which a host's inventory can write the URIs of the same token and keys (RFC 7512)."""

from __future__ import annotations

from dataclasses import dataclass, field
from pathlib import Path

from hsm.tokens import SOFTHSM


@dataclass
class Spelling:
    """How one host's URIs are written.

    Attributes:
        library: The path of the PKCS#11 library.
        pin_file: The file that ``pin-source`` names, or None if the items have the option ``pin``.
        is_reversed: Whether the object comes before the token.
        is_encoded: Whether the first letter of each label is percent-encoded.
        object_ids: By label, the ID that the key's URI also has.
    """

    library: str = SOFTHSM
    pin_file: Path | None = None
    is_reversed: bool = False
    is_encoded: bool = False
    object_ids: dict[str, bytes] = field(default_factory=dict)

    def build_uri(self, token_label: str, label: str = "") -> str:
        """Return the URI of the object with this label, or else of the token."""
        attributes = [f"token={self._write_label(token_label)}"]
        if label:
            attributes.append(f"object={self._write_label(label)}")
        if label in self.object_ids:
            attributes.append(f"id={_encode(self.object_ids[label])}")
        if self.is_reversed:
            attributes.reverse()

        query = f"module-path={self.library}"
        if label and self.pin_file:
            query += f"&pin-source=file:{self.pin_file}"
        return f"pkcs11:{';'.join(attributes)}?{query}"

    def _write_label(self, label: str) -> str:
        return _encode(label[:1].encode()) + label[1:] if self.is_encoded else label


def _encode(value: bytes) -> str:
    return "".join(f"%{byte:02X}" for byte in value)
