# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host in FIPS mode, with OpenSSL's real provider."""

from __future__ import annotations

import functools
import subprocess
from pathlib import Path

from harness import prerequisites


@functools.cache
def interpreter() -> str:
    """Return the path of a Python in FIPS mode, for ``ansible_python_interpreter``."""
    prerequisites.require("debian-mirror", "python3-cryptography")
    command = [str(prerequisites.CHECKOUT / "tests/tools/fips-python")]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def agent_interpreter() -> str:
    """Return the path of a Python in FIPS mode that is new enough for keyops-agent."""
    return str(Path(interpreter()).with_name("agent-python"))
