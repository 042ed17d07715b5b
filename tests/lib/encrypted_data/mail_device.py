# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Use a delivery as its person does: read the page, and import the file into NSS, which is Thunderbird's library."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

from cryptography import x509
from plays import host_side


def open_page(page: Path, help_desk_key: Path) -> dict[str, str]:
    """Decrypt a page, and return its fields, such as ``ID``, ``File`` and ``Password``."""
    text = host_side.openssl("cms", "-decrypt", "-binary", "-inform", "DER", "-in", page, "-inkey", help_desk_key)
    return dict(re.findall(r"(?m)^(\w+): +(.+)$", text.decode()))


class MailDevice:
    """An NSS database that trusts one root. It is created if its directory does not exist."""

    def __init__(self, directory: Path, root: Path) -> None:
        self._directory = directory
        self._root = root
        if not directory.exists():
            directory.mkdir()
            self._check("certutil", "-N", "--empty-password")
            self._check("certutil", "-A", "-n", "root", "-t", ",C,", "-i", str(root))

    def import_file(self, path: Path, password: str) -> None:
        """Import a PKCS#12 file."""
        self._check("pk12util", "-i", str(path), "-W", password)

    def list_signers(self) -> set[x509.Certificate]:
        """Sign as each identity that can, and return the certificates with which OpenSSL verifies the signatures."""
        listing = self._check("certutil", "-L").decode()
        signer = self._directory / "signer.pem"
        signers = set()
        for nickname in set(re.findall(r"(?m)^(.+?) +u,u,u *$", listing)):
            signed = self._run("cmsutil", "-S", "-N", nickname, "-H", "SHA256", stdin=b"Hello")
            if signed.returncode == 0:
                options = ("-verify", "-binary", "-inform", "DER", "-CAfile", self._root, "-signer", signer)
                assert host_side.openssl("cms", *options, stdin=signed.stdout) == b"Hello"
                signers.add(x509.load_pem_x509_certificate(signer.read_bytes()))
        return signers

    def decrypt(self, mail: Path) -> str | None:
        """Return the text of a DER message, or None if the device cannot decrypt it."""
        done = self._run("cmsutil", "-D", "-i", str(mail))
        return done.stdout.decode() if done.returncode == 0 else None

    def _check(self, *command: str) -> bytes:
        done = self._run(*command)
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout

    def _run(self, *command: str, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        arguments = [*command, "-d", f"sql:{self._directory}"]
        return subprocess.run(arguments, input=stdin, capture_output=True, check=False)
