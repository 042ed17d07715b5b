# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which of the files that a search found is a key's certificate, and which files are copies to keep current.

Later runs write to these paths, usually as root, and anybody can copy a certificate or issue one for a public key. So
only files of root or of the key's owner are chosen, and a copy only in the directory of the key or the certificate.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.search import Place, PlacedCertificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import CertificatePaths
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

_BLOCK = re.compile(rb"^-----BEGIN [A-Z0-9 ]+-----\r?$(?:\n(?!-----)[^\n]*)*\n-----END [A-Z0-9 ]+-----", re.MULTILINE)
#: Comments, and what ``openssl pkcs12`` and ``openssl x509 -text`` write before a block.
_ANNOTATION = re.compile(rb"[\s#]|$|(?:Bag|Key) Attributes|subject=|issuer=|Certificate:")
_EXTENSIONS = (".pem", ".crt", ".cer")


@dataclass(frozen=True)
class CertificateFile:
    """A file that starts with a key's certificate; ``chain`` is the DER of the certificates that follow."""

    path: str
    leaf: CertificateFacts
    chain: tuple[bytes, ...] = field(default=(), repr=False)

    @property
    def is_valid(self) -> bool:
        """Whether today is within the validity period."""
        row = describe.describe_certificate(self.leaf)
        return (row["not_before"] or "") <= times.write_time(times.now()) <= (row["not_after"] or "")


def is_plain(content: bytes) -> bool:
    """Whether a file is DER or PEM alone, and not a configuration file with PEM inside, which must not be replaced."""
    if content[:1] == b"\x30" and not pem.looks_like_pem(content):
        return True
    rest, count = _BLOCK.subn(b"", content.removeprefix(b"\xef\xbb\xbf"))
    return count > 0 and b"-----BEGIN " not in rest and all(map(_ANNOTATION.match, rest.splitlines()))


def can_be_named(path: str) -> bool:
    """Whether an option can hold the path: results escape what is not printable, and Ansible expands ``$NAME``."""
    return reading.show(path) == path and "$" not in path


def list_candidates(key: Place, own: Sequence[PlacedCertificate], problems: list[str]) -> list[CertificateFile]:
    """The files that may be the key's certificate, the most likely first.

    Args:
        own: the certificates for this key.
        problems: gets a sentence for each file that cannot be read.
    """
    found = [
        CertificateFile(path, placed.facts, certificates[1:])
        for placed in own
        for path in placed.paths
        if (certificates := tuple(facts.der for facts in _read(path, key, problems)))[:1] == (placed.facts.der,)
    ]
    return sorted(found, key=lambda file: _rank(file, key.path))


def _rank(file: CertificateFile, key: str) -> tuple[bool, bool, int, bool, bool, bool, str]:
    shared = len(os.path.commonpath([file.path, key]))
    has_other_name = os.path.basename(file.path).split(".")[0] != os.path.basename(key).split(".")[0]
    is_backup = not file.path.endswith(_EXTENSIONS)
    return file.path != key, not file.is_valid, -shared, is_backup, not file.chain, has_other_name, file.path


def _read(path: str, key: Place, problems: list[str], is_copy: bool = False) -> tuple[CertificateFacts, ...]:
    """The certificates of a file that may be chosen for this key, in their order; none for any other file.

    A copy is replaced as a whole, so it may hold nothing else.
    """
    try:
        file = safe_files.read_existing(path)
        if file is None or file.uid not in (0, key.uid) or not can_be_named(path) or not is_plain(file.content):
            return ()
        if path != key.path and pem.names_private_key(file.content):
            return ()
        if is_copy and any(piece.label not in pem.CERTIFICATE for piece in pem.split(file.content)):
            return ()
        return tuple(facts for facts in certificate_reading.parse(file.content, path) if facts.kind == "certificate")
    except FormatError:  # another format, such as PKCS#7; the proposal names it as a file that is not kept current
        return ()
    except KeyopsError as error:
        problems.append(reading.show(str(error)))
        return ()


def find_copies(
    key: Place, chosen: CertificateFile, others: Sequence[CertificateFile], problems: list[str]
) -> CertificatePaths:
    """The paths for ``leaf``, ``chain`` and ``fullchain`` whose content already agrees with the chosen file."""
    directories = {os.path.dirname(key.path), os.path.dirname(chosen.path)}
    near = [
        file
        for file in others
        if file.leaf.der == chosen.leaf.der
        and os.path.dirname(file.path) in directories
        and file.path.endswith(_EXTENSIONS)
        and _read(file.path, key, problems, is_copy=True)
    ]
    leaves = [file.path for file in near if not file.chain]
    chains = _list_chains(key, chosen, problems) if chosen.chain or chosen.path != key.path else []
    full_chains = [file.path for file in near if chosen.chain and file.chain == chosen.chain]
    copies: CertificatePaths = {}
    if leaves:
        copies["leaf"] = leaves[0]
    if chains:
        copies["chain"] = chains[0]
    if full_chains:
        copies["fullchain"] = full_chains[0]
    return copies


def _list_chains(key: Place, chosen: CertificateFile, problems: list[str]) -> list[str]:
    """By name, too: the same content in ca.pem may be what a service trusts, which must not follow the issuer."""
    directory = os.path.dirname(chosen.path)
    names = [name for name in reading.names(directory, problems) if "chain" in name and name.endswith(_EXTENSIONS)]
    paths = [path for name in sorted(names) if not os.path.islink(path := os.path.join(directory, name))]
    return [path for path in paths if path != chosen.path and _is_chain(_read(path, key, problems, True), chosen)]


def _is_chain(certificates: Sequence[CertificateFacts], chosen: CertificateFile) -> bool:
    """Whether they are the chain in the chosen file; if that has none, whether the first is the issuer."""
    if chosen.chain or not certificates:
        return bool(certificates) and tuple(facts.der for facts in certificates) == chosen.chain
    first, leaf = map(describe.describe_certificate, (certificates[0], chosen.leaf))
    return bool(first["subject"] == leaf["issuer"] and not leaf["self_signed"])
