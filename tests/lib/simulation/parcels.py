# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the files and pages that the station writes for people, with OpenSSL and without any code of the collection."""

from __future__ import annotations

import json
import os
import re
import subprocess
from dataclasses import dataclass, field

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from simulation import pki
from simulation.staff import Staff

_PAGE_PATH = re.compile(r"/(package/page|pages/[^.][^/]*|pages/\.[^./]+\.staged)$")
_FILE_PATH = re.compile(r"/(package/file(-\d+)?\.p12|files/[^.][^/]*|files/\.[^./]+\.staged)$")
_PRIVATE_KEY = re.compile(rb"-----BEGIN PRIVATE KEY-----[^-]+-----END PRIVATE KEY-----")


@dataclass(eq=False)
class Parcel:
    """A page that has existed on the station, and the PKCS#12 files that it opens.

    Attributes:
        name: The first file's name, as the page states it.
        keys: By key ID, the private keys.
        certificates: Those of the keys, and those of CAs.
        is_history: Whether the vault's note calls it a history.
        is_for_added_device: Whether its keys come in addition to the person's current ones.
        is_released: Whether it was ever in the directory from which people take it.
        is_taken: Whether the help desk has it.
    """

    name: str
    content: bytes = field(repr=False)
    page: str = field(repr=False)
    keys: dict[str, object] = field(repr=False)
    certificates: list[x509.Certificate] = field(repr=False)
    is_history: bool = False
    is_for_added_device: bool = False
    is_released: bool = False
    is_taken: bool = False

    @property
    def names(self) -> list[str]:
        """The names of all its files."""
        return re.findall(r"^File: +(\S+)", self.page, re.MULTILINE)

    @property
    def person_id(self) -> str:
        """The ID of the person to whom the help desk gives it."""
        return self.name.partition("_")[0]

    def list_certificates(self, key_id: str | None = None) -> list[x509.Certificate]:
        """Return the certificates of one of its keys, or of all."""
        wanted = [key_id] if key_id else self.keys
        return [found for found in self.certificates if pki.compute_key_id(found.public_key()) in wanted]


class ParcelReader:
    """Opens each file and page only once."""

    def __init__(self) -> None:
        """Start without any."""
        self._pages: dict[bytes, str] = {}
        self._parcels: dict[bytes, Parcel] = {}

    def list_passwords(self) -> list[str]:
        """Return the password on each page that was seen."""
        return [_read_password(text) for text in self._pages.values()]

    def read(self, staff: Staff, files: dict[str, bytes]) -> dict[str, Parcel]:
        """Return, by path, those of the station's files that are parcels, also under the names of unfinished ones."""
        for path, content in files.items():
            if _PAGE_PATH.search(path) and content not in self._pages:
                self._pages[content] = _read_page(staff, content)

        parcels = {}
        for path, content in files.items():
            if not _FILE_PATH.search(path):
                continue
            parcel = self._parcels.get(content) or self._open(content, os.path.basename(path))
            if parcel:
                parcels[path] = self._parcels[content] = parcel
        return dict(sorted(parcels.items(), key=lambda entry: entry[1].name))

    def _open(self, content: bytes, name: str) -> Parcel | None:
        """Try each page that has not opened all its files, beginning with those that state the file's name."""
        opened = list(self._parcels.values())
        used = {parcel.page for parcel in opened if opened.count(parcel) == len(parcel.names)}
        unused = [page for page in self._pages.values() if page not in used]
        for page in sorted(unused, key=lambda page: name not in page):
            environment = {**os.environ, "PASSWORD": _read_password(page)}
            command = ["openssl", "pkcs12", "-nodes", "-passin", "env:PASSWORD"]
            result = subprocess.run(command, input=content, env=environment, capture_output=True, check=False)
            if result.returncode == 0:
                return _merge(_build_parcel(content, page, result.stdout), opened)
        return None


def _merge(parcel: Parcel, opened: list[Parcel]) -> Parcel:
    """Add a file's content to the parcel of its page, if that has opened another file."""
    for known in opened:
        if known.page == parcel.page:
            known.keys.update(parcel.keys)
            known.certificates += parcel.certificates
            return known
    return parcel


def read_notes(objects: dict[str, bytes]) -> dict[str, dict]:
    """Return, by ID, the last note about each person among a vault's objects."""
    latest = {name[:-12]: name for name in sorted(objects) if name.startswith("signing/person/")}
    people = [json.loads(objects[name])["person"] for name in latest.values()]
    return {person["id"]: person for person in people}


def _read_page(staff: Staff, content: bytes) -> str:
    if staff.has_plaintext_pages:
        return content.decode()
    command = ["openssl", "cms", "-decrypt", "-binary", "-inform", "DER", "-inkey", str(staff.help_desk_key)]
    return subprocess.run(command, input=content, capture_output=True, check=True).stdout.decode()


def _read_password(page: str) -> str:
    return re.search(r"^Password: +(\S+)", page, re.MULTILINE)[1]


def _build_parcel(content: bytes, page: str, pem: bytes) -> Parcel:
    keys = [serialization.load_pem_private_key(block, None) for block in _PRIVATE_KEY.findall(pem)]
    by_id = {pki.compute_key_id(key.public_key()): key for key in keys}
    name = re.search(r"^File: +(\S+)", page, re.MULTILINE)[1]
    return Parcel(name, content, page, by_id, x509.load_pem_x509_certificates(pem))
