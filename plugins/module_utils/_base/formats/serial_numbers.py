# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)

"""The serial number of a certificate.

It is written in lower-case hexadecimal without leading zeros: in messages, results and stored files (docs/formats.md).
RFC 5280 section 4.1.2.2 forbids zero and negative numbers, but some CAs have issued them, so they are read too.
"""

from __future__ import annotations

import re

from ..errors import FormatError

#: Separators of bytes, and the invisible direction marks that Windows copies with the digits.
_IGNORED = re.compile(r"[\s:\u200e\u200f]|(?<=[0-9a-f])-(?=[0-9a-f])")
_LABEL = re.compile(r"^serial(number)?=?")
#: ``openssl x509 -text`` prints a short number as ``4660 (0x1234)``.
_DECIMAL_WITH_HEXADECIMAL = re.compile(r"-?[0-9]+\((-?0x[0-9a-f]+)\)")
_HEXADECIMAL = re.compile(r"-?(0x)?[0-9a-f]+")


class SerialNumber(int):
    """A serial number. It equals the integer that the library cryptography returns, and ``str`` gives its text."""

    __slots__ = ()

    def __str__(self) -> str:
        return f"{self:x}"

    @classmethod
    def parse(cls, text: str) -> SerialNumber:
        """Parse hexadecimal digits as this collection, OpenSSL, Windows, Java or a vault server prints them.

        Raises:
            FormatError: The text is not a serial number.
        """
        digits = _LABEL.sub("", _IGNORED.sub("", text.lower())).replace("(negative)", "-")
        if both := _DECIMAL_WITH_HEXADECIMAL.fullmatch(digits):
            digits = both[1]
        if not _HEXADECIMAL.fullmatch(digits):
            raise FormatError("a serial number is not hexadecimal")
        return cls(digits, 16)

    @classmethod
    def decode(cls, content: bytes) -> SerialNumber:
        """Return the number in the content bytes of a DER INTEGER."""
        return cls.from_bytes(content, "big", signed=True)

    def encode(self) -> bytes:
        """Return the content bytes of the DER INTEGER, which Windows and NSS show."""
        significant = ~self if self < 0 else self
        return self.to_bytes(significant.bit_length() // 8 + 1, "big", signed=True)

    def list_readings(self) -> set[SerialNumber]:
        """Return what ``parse`` may yield for this number. Windows shows a negative one as unsigned bytes."""
        return {self, SerialNumber.from_bytes(self.encode(), "big")}

    def format_for_ca(self, separator: str = "") -> str:
        """Return the number in whole bytes, as the commands and APIs of other CAs require it."""
        magnitude = abs(self).to_bytes(max(1, (self.bit_length() + 7) // 8), "big")
        sign = "-" if self < 0 else ""
        return sign + separator.join(f"{byte:02x}" for byte in magnitude)
