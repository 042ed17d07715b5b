# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the settings of sudo for the account that has started this module. The controller evaluates them."""

from __future__ import annotations

import os
import subprocess

_TIMEOUT_SECONDS = 10


def read() -> str:
    """Return the output of ``sudo -l``, or an empty string if it is unavailable. That must stop no key's work."""
    account = os.environ.get("SUDO_USER")
    if not account or os.geteuid() != 0:  # only root may list another account's settings
        return ""
    try:
        listed = subprocess.run(  # noqa: S603
            ["sudo", "-n", "-l", "-U", account],  # noqa: S607 - its directory differs between systems
            stdin=subprocess.DEVNULL,
            capture_output=True,
            env={**os.environ, "LC_ALL": "C"},
            timeout=_TIMEOUT_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return listed.stdout.decode("ascii", "replace")
