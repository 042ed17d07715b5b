# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A host with an owner's keys and certificates from openssl, on which the host side of key_export runs."""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path

from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from faults.outside import build_openssl_environment

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_export
from ansible_collections.keyops.lifecycle.plugins.modules.key_export import ARGUMENT_SPEC
from key_files.made_keys import generate_rsa_key

#: The password of the files that tests export.
PASSWORD = "a password of tests"


def openssl(*arguments: object, stdin: bytes | None = None) -> bytes:
    """Run openssl, assert that it succeeds, and return its output."""
    command = ["openssl", *map(str, arguments)]
    done = subprocess.run(command, input=stdin, env=build_openssl_environment(), capture_output=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


class Host:
    """A host's directories: ``folder`` for keys and certificates, ``out`` for exported files, and ``state``."""

    def __init__(self, folder: Path) -> None:
        """Use ``folder`` as a test host's directory, and create its subdirectory for exported files."""
        self.folder = folder
        self.out = folder / "out"
        self.state = folder / "state"
        self.out.mkdir()

    def pair(
        self, name: str, algorithm: str = "rsa:2048", usage: str = "keyEncipherment", subject: str = "", ca: str = ""
    ) -> Path:
        """Create NAME.key and its certificate, self-signed or issued by the key named ``ca``; return the key's path."""
        key = self.folder / f"{name}.key"
        certificate = self.folder / f"{name}.pem"
        command = ["req", "-new", "-subj", f"/CN={subject or name}"]
        if algorithm.startswith("rsa:"):
            key.write_bytes(generate_rsa_key(int(algorithm.removeprefix("rsa:"))))
            command += ["-key", key]
        else:
            command += ["-newkey", algorithm, "-nodes", "-keyout", key]
        if algorithm == "ec":
            command += ["-pkeyopt", "ec_paramgen_curve:P-256"]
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
        """Return a new host with copies of this host's keys and certificates."""
        other = Host(folder)
        for path in [*self.folder.glob("*.key"), *self.folder.glob("*.pem")]:
            copy = folder / path.name
            copy.write_bytes(path.read_bytes())
            copy.chmod(0o600)
        return other

    def item(self, *names: str, dest: str = "a.p12", **options: object) -> dict:
        """Return an entry of key_export's option ``exports`` that writes these keys and certificates to ``dest``."""
        keys = []
        for name in names:
            stem = f"{self.folder}/{name}"
            keys.append({"key": f"{stem}.key", "certificate": f"{stem}.pem", "usage": "key_transport"})
        return {"dest": str(self.out / dest), "password": PASSWORD, "keys": keys, **options}

    def run(self, *items: dict, check: bool = False, step: str | None = "export", relay: object = None) -> FlowResult:
        """Run the host-side code of the module key_export with ``items`` as its option ``exports``; return its result.

        ``check`` selects check mode. The action plugin calls that code several times per task: ``step`` names the call,
        and ``relay`` is the data that the plugin would send with it.
        """
        params = {"exports": list(items), "state_dir": str(self.state)}
        validated = ArgumentSpecValidator(ARGUMENT_SPEC).validate(params)
        assert not validated.error_messages, validated.error_messages
        return key_export.run(HostTask(validated.validated_parameters, check, step, relay))

    def pem(self, name: str) -> str:
        """Return the named certificate in PEM."""
        return (self.folder / f"{name}.pem").read_text()

    def snapshot(self) -> dict[str, bytes]:
        """Return the content of every file of the host, by path."""
        return {str(path): path.read_bytes() for path in sorted(self.folder.rglob("*")) if path.is_file()}

    def key_id(self, name: str) -> str:
        """Return the ID of the named key, computed from the public key that openssl extracts."""
        spki = openssl("pkey", "-in", self.folder / f"{name}.key", "-pubout", "-outform", "DER")
        return hashlib.sha256(spki).hexdigest()


def read_pkcs12(path: Path, password: str, *options: str) -> tuple[set[str], int]:
    """Read a PKCS#12 file with openssl, and return its key IDs and the number of its certificates."""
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


def decrypt_password(path: Path, key: Path) -> str:
    """Decrypt a CMS message with openssl and the owner's key, and return the password in its first line."""
    return openssl("cms", "-decrypt", "-inform", "DER", "-in", path, "-inkey", key).decode().splitlines()[0]
