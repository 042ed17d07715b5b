# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse a file mode as people write it for Ansible's own modules.

YAML reads an unquoted 0640 as 416, and 640 as 640, so a number may be the mode itself or its digits. It is accepted
only if exactly one of the two is a plausible mode. The option's consumer checks whether it allows that mode.
"""

from __future__ import annotations

import re

from ...module_utils._base.errors import OptionError
from ...module_utils._base.masking import quote_value

_BITS = {"r": 4, "w": 2, "x": 1}
_DIGITS = re.compile("(?:0o|0)?([0-7]{3})")
_ASSIGNMENT = re.compile("([ugoa]+)=([rwx]*)")
_SYMBOLIC = re.compile("[ugoa]*[-+=][-+=,a-zX]*")


def read(value: str | int, name: str) -> str:
    """Return the mode in the option ``name`` as four octal digits, or unchanged if it is some other text.

    Raises:
        OptionError: The mode is ambiguous, or depends on the file's former mode.
    """
    if isinstance(value, int):
        return _read_number(value, name)
    if digits := _DIGITS.fullmatch(value):
        return f"0{digits[1]}"
    if _SYMBOLIC.fullmatch(value):
        return _read_symbolic(value, name)
    return value


def _read_number(number: int, name: str) -> str:
    readings = [digits for digits in (f"{number:o}", str(number)) if _is_plausible(digits)]
    if len(readings) != 1:
        raise OptionError(
            f"{name}: without quotes, YAML reads it as {number}, which does not show the mode that you mean; write "
            "the mode in quotes, like '0600'"
        )
    return f"0{readings[0]}"


def _is_plausible(digits: str) -> bool:
    """Return whether all who have access can read, and the group and others have no more than the class before."""
    if not re.fullmatch("[4-7][04-7]{2}", digits):
        return False
    owner, group, others = map(int, digits)
    return not (group & ~owner or others & ~group)


def _read_symbolic(text: str, name: str) -> str:
    """Convert a mode such as ``u=rw,g=r,o=``, which must assign the permissions of all three classes."""
    assignments = [_ASSIGNMENT.fullmatch(clause) for clause in text.split(",")]
    digits = {}
    for assignment in filter(None, assignments):
        classes = assignment[1].replace("a", "ugo")
        digits.update(dict.fromkeys(classes, sum(_BITS[letter] for letter in set(assignment[2]))))
    if not all(assignments) or len(digits) < 3:
        raise OptionError(
            f"{name}: {quote_value(text)} depends on the file's former mode; set all permissions, like u=rw,g=r,o= "
            "or '0640'"
        )
    return f"0{digits['u']}{digits['g']}{digits['o']}"
