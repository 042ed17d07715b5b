# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with the key pairs of an owner, made by openssl, and the flow of key_export on it."""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_export
from ansible_collections.keyops.lifecycle.plugins.modules.key_export import ARGUMENT_SPEC

#: Of files that are made while a test runs.
PASSWORD = "a password of tests"


def openssl(*arguments: object, stdin: bytes | None = None) -> bytes:
    """What openssl prints; fails the test when it fails."""
    done = subprocess.run(["openssl", *map(str, arguments)], input=stdin, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


class Host:
    """A folder with key pairs, one for what is written, and one for the state."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.out = folder / "out"
        self.state = folder / "state"
        self.out.mkdir()

    def pair(
        self, name: str, algorithm: str = "rsa:2048", usage: str = "keyEncipherment", subject: str = "", ca: str = ""
    ) -> Path:
        """A key and its certificate, self-signed or by the pair ``ca``."""
        key = self.folder / f"{name}.key"
        certificate = self.folder / f"{name}.pem"
        command = ["req", "-new", "-newkey", algorithm]
        if algorithm == "ec":
            command += ["-pkeyopt", "ec_paramgen_curve:P-256"]
        command += ["-nodes", "-keyout", key, "-subj", f"/CN={subject or name}"]
        command += ["-addext", f"keyUsage=critical,{usage}"]

        if ca:
            csr = self.folder / f"{name}.csr"
            openssl(*command, "-out", csr)
            issuer = ["-CA", self.folder / f"{ca}.pem", "-CAkey", self.folder / f"{ca}.key"]
            options = ["-copy_extensions", "copy", "-days", "9", "-out", certificate]
            openssl("x509", "-req", "-in", csr, *issuer, "-CAcreateserial", *options)
            csr.unlink()
        else:
            openssl(*command, "-x509", "-days", "9", "-out", certificate)
        key.chmod(0o600)
        return key

    def copied(self, folder: Path) -> Host:
        """Another host with the same pairs."""
        other = Host(folder)
        for path in [*self.folder.glob("*.key"), *self.folder.glob("*.pem")]:
            copy = folder / path.name
            copy.write_bytes(path.read_bytes())
            copy.chmod(0o600)
        return other

    def item(self, *names: str, dest: str = "a.p12", **options: object) -> dict:
        """One item of ``exports`` with these pairs."""
        keys = []
        for name in names:
            stem = f"{self.folder}/{name}"
            keys.append({"key": f"{stem}.key", "certificate": f"{stem}.pem", "usage": "key_transport"})
        return {"dest": str(self.out / dest), "password": PASSWORD, "keys": keys, **options}

    def run(self, *items: dict, check: bool = False, step: str | None = "export", relay: object = None) -> FlowResult:
        """The flow's result."""
        params = {"exports": list(items), "state_dir": str(self.state)}
        validated = ArgumentSpecValidator(ARGUMENT_SPEC).validate(params)
        assert not validated.error_messages, validated.error_messages
        return key_export.run(HostTask(validated.validated_parameters, check, step, relay))

    def pem(self, name: str) -> str:
        """A certificate's text."""
        return (self.folder / f"{name}.pem").read_text()

    def snapshot(self) -> dict[str, bytes]:
        """Every file with its content."""
        return {str(path): path.read_bytes() for path in sorted(self.folder.rglob("*")) if path.is_file()}

    def key_id(self, name: str) -> str:
        """The key ID of a pair, as openssl sees its key."""
        spki = openssl("pkey", "-in", self.folder / f"{name}.key", "-pubout", "-outform", "DER")
        return hashlib.sha256(spki).hexdigest()


def keys_in(path: Path, password: str, *options: str) -> tuple[set[str], int]:
    """What openssl finds in a PKCS#12 file: the key IDs, and how many certificates."""
    command = ("pkcs12", "-in", path, "-passin", "stdin", "-nodes", *options)
    text = openssl(*command, stdin=password.encode()).decode()

    begin = "-----BEGIN PRIVATE KEY-----"
    end = "-----END PRIVATE KEY-----"
    key_ids = set()
    for part in text.split(begin)[1:]:
        key = f"{begin}{part.split(end)[0]}{end}\n".encode()
        spki = openssl("pkey", "-pubout", "-outform", "DER", stdin=key)
        key_ids.add(hashlib.sha256(spki).hexdigest())
    return key_ids, text.count("-----BEGIN CERTIFICATE-----")


def password_in(path: Path, key: Path) -> str:
    """The password in a message, as openssl opens it with the owner's key."""
    return openssl("cms", "-decrypt", "-inform", "DER", "-in", path, "-inkey", key).decode().splitlines()[0]
