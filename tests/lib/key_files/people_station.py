# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A station of the playbook people, with a CA, on which the host side of _people_keys runs."""

from __future__ import annotations

import datetime
import re
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from harness.ordinary_user import drop_unreadable_ssh_files

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import _people_keys
from key_files.made_keys import generate_rsa_key

_BITS = {
    "signature": "digital_signature",
    "key_transport": "key_encipherment",
    "key_agreement": "key_agreement",
    "certificate_signing": "key_cert_sign",
}
_OTHER_BITS = ("content_commitment", "data_encipherment", "crl_sign", "encipher_only", "decipher_only")


class Station:
    """The state directory ``folder/state``. ``directory`` is the option of that name."""

    def __init__(self, folder: Path, directory: Path | None = None) -> None:
        self.state = folder / "state"
        self.option = str(directory) if directory else None
        self.directory = directory or self.state / "people"
        self.work = self.state / "people" / "work"
        self._ca_key = ec.generate_private_key(ec.SECP256R1())
        self.ca = self.certify(self._ca_key, "certificate_signing", "CA")

    def run(self, step: str, relay: dict, check: bool = False) -> FlowResult:
        """Run one step."""
        return _people_keys.run(HostTask({"state_dir": str(self.state), "directory": self.option}, check, step, relay))

    def inspect(self, *waiting: object, inherited: tuple[object, ...] = ()) -> dict:
        """Return the station's state."""
        return self.run("inspect", {"waiting": list(map(str, waiting)), "inherited": list(map(str, inherited))}).relay

    def change(self, **changes: object) -> dict[str, str]:
        """Make changes, and return the class of each error by its subject."""
        errors = self.run("change", changes).relay["errors"]
        return {subject: error["class"] for subject, error in errors.items()}

    def pack(self, *packages: dict, recipient: bytes | None = None) -> FlowResult:
        """Write packages, with pages that are encrypted to a DER certificate or in plaintext."""
        encoded = canonical.encode_base64(recipient) if recipient else None
        result = self.run("pack", {"recipient": encoded, "packages": list(packages)})
        for row in result.results:
            row["warnings"] = drop_unreadable_ssh_files([message["cause"] for message in row["advice"]])
        return result

    def certify(self, key: object, usage: str, name: str = "Anna Berg") -> str:
        """Return a new certificate of a cryptography private key, in PEM."""
        now = datetime.datetime.now(datetime.timezone.utc)
        day = datetime.timedelta(days=1)
        issuer, subject = (x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, text)]) for text in ("CA", name))
        serial = x509.random_serial_number()
        builder = x509.CertificateBuilder(issuer, subject, key.public_key(), serial, now - day, now + day)
        bits = {bit: bit == _BITS[usage] for bit in (*_BITS.values(), *_OTHER_BITS)}
        builder = builder.add_extension(x509.KeyUsage(**bits), critical=True)
        builder = builder.add_extension(x509.BasicConstraints(key is self._ca_key, None), critical=True)
        return builder.sign(self._ca_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()

    def add_key(self, token: str, usage: str, name: str = "", is_bound: bool = True) -> dict:
        """Put a new key with its certificate and chain in a working directory, and return it as a package names it."""
        if usage == "key_transport":
            library_key = serialization.load_pem_private_key(generate_rsa_key(2048), None)
        else:
            library_key = ec.generate_private_key(ec.SECP256R1())
        key = key_file.from_cryptography(library_key, usage if is_bound else None)
        path = self.work / token / f"{name or usage}.key"
        path.write_bytes(key_file.serialize(key))
        path.chmod(0o600)
        certificate = path.with_suffix(".pem")
        certificate.write_text(self.certify(library_key, usage) + self.ca)
        paths = {"key": str(path), "certificate": str(certificate)}
        return {**paths, "key_id": key.facts.key_id, "usage": usage, "more_certificates": []}

    def prepare(self, token: str, usages: tuple[str, ...] = ("key_agreement", "signature"), **page: object) -> dict:
        """Start a delivery with a key for each usage, and return its package."""
        assert self.change(start=[token]) == {}
        text = {"id": "e1", "name": "Anna Berg", "addresses": ["anna@example.org"], "is_history": False}
        keys = [self.add_key(token, usage) for usage in usages]
        text.update(is_for_added_device=False, is_after_loss=False, own_steps="")
        text["current_key_ids"] = [key["key_id"] for key in keys]
        return {
            "token": token,
            "profile": "windows",
            "keys": keys,
            "page": {**text, "file_names": [f"{token}.p12"], **page},
            "ca_certificates": [],
        }

    def file(self, token: str) -> Path:
        """Return the path to which a delivery's file is released."""
        return self.directory / "files" / f"{token}.p12"

    def page(self, token: str) -> Path:
        """Return the path to which a delivery's page is released."""
        return self.directory / "pages" / f"{token}.txt"

    def release(self, token: str, *further: str) -> dict[str, str]:
        """Release a written package, and return the errors as ``change`` does. ``further`` names its other files."""
        files = [str(self.file(name)) for name in (token, *further)]
        return self.change(release=[{"token": token, "files": files, "page": str(self.page(token))}])

    def deliver(self, package: dict, recipient: bytes | None = None) -> dict:
        """Write and release a package, and return its row."""
        (row,) = self.pack(package, recipient=recipient).results
        assert row["error"] is None, row
        assert self.release(package["token"]) == {}
        return row

    def read_password(self, token: str) -> str:
        """Return the password on a released plaintext page."""
        return find_password(self.page(token).read_bytes())


def find_password(page: bytes) -> str:
    """Return the password on a page, which must have exactly one line for it."""
    (password,) = re.findall(r"^Password: (.*)$", page.decode(), re.MULTILINE)
    return password
