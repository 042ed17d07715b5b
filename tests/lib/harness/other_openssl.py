# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provide OpenSSL versions other than the system's, each in its own directory under .build/."""

from __future__ import annotations

import subprocess
from pathlib import Path

from harness import prerequisites

BUILD = Path(__file__).resolve().parents[3] / ".build"


def find(version: str) -> Path:
    """Return the path of ``openssl`` in a version such as ``3.5``, and install it from conda-forge if necessary."""
    prerequisites.require(f"openssl-{version}")
    directory = BUILD / f"openssl-{version}"
    program = directory / "bin/openssl"
    if not (directory / ".installed").exists():
        subprocess.run([BUILD.parent / "tests/tools/conda-forge", directory, f"openssl={version}"], check=True)
    return program
