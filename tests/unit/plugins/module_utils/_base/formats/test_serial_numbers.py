# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Serial numbers, as other tools print them and as they are encoded."""

from __future__ import annotations

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.serial_numbers import SerialNumber

SPELLINGS = {
    "8a0b": ["8A0B", "serial=8A0B\n", "\u200e00 8a 0b", "00:8a:0b", "8a-0b", "0x8A0B", "Serial Number: 35339 (0x8a0b)"],
    "-5": ["-5", "serial=-05", "-0x5", "Serial Number: -5 (-0x5)", " (Negative)05"],
    "0": ["0", "serial=00", "0 (0x0)"],
}


@pytest.mark.parametrize(("canonical", "texts"), SPELLINGS.items())
def test_each_spelling_is_formatted_in_one_way(canonical, texts):
    assert {f"{SerialNumber.parse(text)}" for text in texts} == {canonical}


@pytest.mark.parametrize("text", ["", "-", "0x", "serial=", "--5", "5-", "1_0", "+5", "www", "\u0665"])
def test_other_text_is_refused(text):
    with pytest.raises(FormatError):
        SerialNumber.parse(text)


@pytest.mark.parametrize(
    ("number", "content", "for_ca"),
    [(0, "00", "00"), (0x80, "0080", "80"), (0xABC, "0abc", "0a-bc"), (-128, "80", "-80"), (-129, "ff7f", "-81")],
)
def test_a_number_has_its_shortest_encoding(number, content, for_ca):
    serial = SerialNumber.decode(bytes.fromhex(content))
    assert (serial, serial.encode().hex(), serial.format_for_ca("-")) == (number, content, for_ca)
    assert SerialNumber.parse(content) in serial.list_readings()
