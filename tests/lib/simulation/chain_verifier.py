# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify a peer's chain as a TLS service does, with the program ``openssl`` and none of the product's code."""

from __future__ import annotations

import datetime
import functools
import subprocess
import tempfile
from pathlib import Path


@functools.lru_cache(maxsize=64)
def find_error(
    chain: bytes, roots: bytes, crls: bytes, time: datetime.datetime, purpose: str = "sslclient"
) -> str | None:
    """Return why OpenSSL rejects a client's chain at this time, or None. It needs a current CRL from every CA."""
    command = ["openssl", "verify", "-x509_strict", "-purpose", purpose, "-attime", str(int(time.timestamp()))]
    command += ["-trusted", "roots", "-crl_check_all", "-CRLfile", "crls", "-untrusted", "chain", "chain"]
    with tempfile.TemporaryDirectory() as directory:
        for name, content in {"chain": chain, "roots": roots, "crls": crls}.items():
            Path(directory, name).write_bytes(content)
        result = subprocess.run(command, cwd=directory, capture_output=True, text=True, check=False)
    return None if result.returncode == 0 else " ".join((result.stdout + result.stderr).split())
