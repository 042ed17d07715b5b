# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The versions on hosts that the collection was tested with. A test compares them with supported.md.

Another version causes a warning, always with the same text, so that Ansible shows it only once.
"""

from __future__ import annotations

import platform
import re
import sys

from . import messages
from .messages import Message

#: The oldest and newest versions. An omitted part matches any number: 51 includes 51.0.1.
HOSTS = {"Python": ("3.9", "3.15"), "cryptography": ("3.4.8", "51")}


def report_untested() -> None:
    """Report each version of Python or a loaded library that is outside its range."""
    for name, (oldest, newest) in HOSTS.items():
        version = _read_version(name)
        if _is_outside(_parse_version(version), _parse_version(oldest), _parse_version(newest)):
            cause = (
                f"{name} {version} on a host is outside the versions that keyops.lifecycle was tested with ({oldest} "
                f"to {newest}); continuing. See docs/reference/supported.md"
            )
            messages.report(Message("untested-version", cause))


def _read_version(name: str) -> str:
    """Return the version of Python or of a library, or an empty string if the library is not loaded."""
    if name == "Python":
        return platform.python_version()
    return getattr(sys.modules.get(name), "__version__", "")


def _is_outside(installed: tuple[int, ...], oldest: tuple[int, ...], newest: tuple[int, ...]) -> bool:
    return bool(installed) and (installed < oldest or installed[: len(newest)] > newest)


def _parse_version(version: str) -> tuple[int, ...]:
    numbers = re.findall(r"\d+", version)
    return tuple(int(number) for number in numbers[:3])
