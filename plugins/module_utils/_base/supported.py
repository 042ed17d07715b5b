# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The versions that the collection was tested with. A test compares them with supported.md.

Another version causes a warning, always with the same text, so that Ansible shows it only once.
"""

from __future__ import annotations

import platform
import re
import sys

#: The oldest and newest versions. An omitted part matches any number: 51 includes 51.0.1.
HOSTS = {"Python": ("3.9", "3.14"), "cryptography": ("3.4.8", "51")}
CONTROLLERS = {"Python": ("3.10", "3.14"), "cryptography": ("38", "51"), "hvac": ("2.4", "2.4")}


def list_version_warnings(side: str, tested: dict[str, tuple[str, str]]) -> list[str]:
    """Return a warning for each version of Python or a loaded library outside its (oldest, newest) in ``tested``.

    ``side`` names the machine.
    """
    warnings = []
    for name, bounds in tested.items():
        warning = _build_version_warning(side, name, _read_version(name), bounds)
        if warning:
            warnings.append(warning)
    return warnings


def _read_version(name: str) -> str:
    """Return the version of Python or of a library, or an empty string if the library is not loaded."""
    if name == "Python":
        return platform.python_version()
    return getattr(sys.modules.get(name), "__version__", "")


def _build_version_warning(side: str, name: str, version: str, bounds: tuple[str, str]) -> str:
    """Return a warning if a version is outside the tested range, or else an empty string."""
    oldest = _parse_version(bounds[0])
    newest = _parse_version(bounds[1])
    installed = _parse_version(version)
    if not installed or (installed >= oldest and installed[: len(newest)] <= newest):
        return ""
    return (
        f"{name} {version} on {side} is outside the versions that keyops.lifecycle was tested with ({bounds[0]} to "
        f"{bounds[1]}); continuing. See docs/reference/supported.md"
    )


def _parse_version(version: str) -> tuple[int, ...]:
    numbers = re.findall(r"\d+", version)
    return tuple(int(number) for number in numbers[:3])
