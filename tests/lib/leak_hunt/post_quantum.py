# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the hosts need for ML-DSA and ML-KEM keys, which Debian's cryptography does not support.

The role prepare gives both hosts a virtual environment. host1 always uses it. host2 uses it only to decrypt host1's
data, so the hunt also covers Debian's library.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import cryptography
from leak_hunt.fleet import CHECKOUT

PYTHON = "/opt/keyops/venv/bin/python3"


def download_wheels() -> Path:
    """Return a directory with the wheels of the controller's cryptography version; the hosts have no package index."""
    directory = CHECKOUT / ".build" / f"wheels-cryptography-{cryptography.__version__}"
    if not directory.exists():
        partial = Path(f"{directory}.partial")
        options = ["--quiet", "--only-binary=:all:", "--python-version=3.11", f"--dest={partial}"]
        requirement = f"cryptography=={cryptography.__version__}"
        subprocess.run([sys.executable, "-m", "pip", "download", *options, requirement], check=True)
        partial.rename(directory)
    return directory
