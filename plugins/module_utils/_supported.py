# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The versions that the collection was tested with; supported.md has them for people, and a test compares the two.

Another version is no error: it is remarked, in the same words each time, so that Ansible shows them once.
"""

from __future__ import annotations

import platform
import re
import sys

#: Oldest and newest. A part that is left out may be any: 51 stands for 51.0.1 too.
HOSTS = {"Python": ("3.9", "3.14"), "cryptography": ("3.4.8", "51")}
CONTROLLERS = {"Python": ("3.10", "3.14"), "cryptography": ("38", "51"), "hvac": ("2.4", "2.4")}


def list_remarks(side: str, tested: dict[str, tuple[str, str]]) -> list[str]:
    """What this process uses and was not tested, a sentence each; libraries that it did not load are not looked at."""
    warnings = []
    for name, bounds in tested.items():
        warning = _remark(side, name, _read_version(name), bounds)
        if warning:
            warnings.append(warning)
    return warnings


def _read_version(name: str) -> str:
    if name == "Python":
        return platform.python_version()
    return getattr(sys.modules.get(name), "__version__", "")


def _remark(side: str, name: str, version: str, bounds: tuple[str, str]) -> str:
    oldest = _read_numbers(bounds[0])
    newest = _read_numbers(bounds[1])
    installed = _read_numbers(version)
    if not installed or (installed >= oldest and installed[: len(newest)] <= newest):
        return ""
    return (
        f"{name} {version} on {side} is outside the versions that keyops.lifecycle was tested with ({bounds[0]} to "
        f"{bounds[1]}); continuing. See docs/reference/supported.md"
    )


def _read_numbers(version: str) -> tuple[int, ...]:
    numbers = re.findall(r"\d+", version)
    return tuple(int(number) for number in numbers[:3])
