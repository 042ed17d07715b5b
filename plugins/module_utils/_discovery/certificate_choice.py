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
_UTF8_BOM = b"\xef\xbb\xbf"


@dataclass(frozen=True)
class CertificateFile:
    """A file that starts with a key's certificate; ``chain`` is the DER of the certificates that follow."""

    path: str
    leaf: CertificateFacts
    chain: tuple[bytes, ...] = field(default=(), repr=False)

    @property
    def is_valid(self) -> bool:
        """Whether today is within the validity period."""
        description = describe.describe_certificate(self.leaf)
        not_before = description["not_before"] or ""
        not_after = description["not_after"] or ""
        return not_before <= times.write_time(times.now()) <= not_after


def is_plain(content: bytes) -> bool:
    """Whether a file is DER or PEM alone, and not a configuration file with PEM inside, which must not be replaced."""
    if content[:1] == b"\x30" and not pem.looks_like_pem(content):
        return True

    other_text, block_count = _BLOCK.subn(b"", content.removeprefix(_UTF8_BOM))
    if block_count == 0 or b"-----BEGIN " in other_text:
        return False
    return all(_ANNOTATION.match(line) for line in other_text.splitlines())


def can_be_named(path: str) -> bool:
    """Whether an option can hold the path: results escape what is not printable, and Ansible expands ``$NAME``."""
    return reading.show(path) == path and "$" not in path


def list_candidates(
    key_file: Place, certificates: Sequence[PlacedCertificate], problems: list[str]
) -> list[CertificateFile]:
    """The files that may be the key's certificate, the most likely first.

    Args:
        own: the certificates for this key.
        problems: gets a sentence for each file that cannot be read.
    """
    candidates = []
    for certificate in certificates:
        for path in certificate.paths:
            in_file = tuple(facts.der for facts in _read(path, key_file, problems))
            if in_file and in_file[0] == certificate.facts.der:
                candidates.append(CertificateFile(path, certificate.facts, in_file[1:]))
    return sorted(candidates, key=lambda file: _rank(file, key_file.path))


def _rank(file: CertificateFile, key_path: str) -> tuple[bool, bool, int, bool, bool, bool, str]:
    common_length = len(os.path.commonpath([file.path, key_path]))
    has_other_name = os.path.basename(file.path).split(".")[0] != os.path.basename(key_path).split(".")[0]
    is_backup = not file.path.endswith(_EXTENSIONS)
    return (
        file.path != key_path,
        not file.is_valid,
        -common_length,
        is_backup,
        not file.chain,
        has_other_name,
        file.path,
    )


def _read(path: str, key_file: Place, problems: list[str], is_copy: bool = False) -> tuple[CertificateFacts, ...]:
    """The certificates of a file that may be chosen for this key, in their order; none for any other file.

    A copy is replaced as a whole, so it may hold nothing else.
    """
    try:
        file = safe_files.read_existing(path)
        if file is None or file.uid not in (0, key_file.uid):
            return ()
        if not can_be_named(path) or not is_plain(file.content):
            return ()
        if path != key_file.path and pem.names_private_key(file.content):
            return ()
        if is_copy and any(block.label not in pem.CERTIFICATE for block in pem.split(file.content)):
            return ()
        return tuple(facts for facts in certificate_reading.parse(file.content, path) if facts.kind == "certificate")
    except FormatError:  # another format, such as PKCS#7; the proposal lists it as a file that is not kept current
        return ()
    except KeyopsError as error:
        problems.append(reading.show(str(error)))
        return ()


def find_copies(
    key_file: Place, chosen: CertificateFile, others: Sequence[CertificateFile], problems: list[str]
) -> CertificatePaths:
    """The paths for ``leaf``, ``chain`` and ``fullchain`` whose content already agrees with the chosen file."""
    directories = {os.path.dirname(key_file.path), os.path.dirname(chosen.path)}
    leaf_paths = []
    fullchain_paths = []
    for file in others:
        if file.leaf.der != chosen.leaf.der:
            continue
        if os.path.dirname(file.path) not in directories or not file.path.endswith(_EXTENSIONS):
            continue
        if not _read(file.path, key_file, problems, is_copy=True):
            continue

        if not file.chain:
            leaf_paths.append(file.path)
        elif file.chain == chosen.chain:
            fullchain_paths.append(file.path)

    chain_paths = []
    if chosen.chain or chosen.path != key_file.path:
        chain_paths = _list_chains(key_file, chosen, problems)

    copies: CertificatePaths = {}
    if leaf_paths:
        copies["leaf"] = leaf_paths[0]
    if chain_paths:
        copies["chain"] = chain_paths[0]
    if fullchain_paths:
        copies["fullchain"] = fullchain_paths[0]
    return copies


def _list_chains(key_file: Place, chosen: CertificateFile, problems: list[str]) -> list[str]:
    """By name, too: the same content in ca.pem may be what a service trusts, which must not follow the issuer."""
    directory = os.path.dirname(chosen.path)
    chain_paths = []
    for name in sorted(reading.names(directory, problems)):
        if "chain" not in name or not name.endswith(_EXTENSIONS):
            continue
        path = os.path.join(directory, name)
        if os.path.islink(path) or path == chosen.path:
            continue

        certificates = _read(path, key_file, problems, is_copy=True)
        if _is_chain(certificates, chosen):
            chain_paths.append(path)
    return chain_paths


def _is_chain(certificates: Sequence[CertificateFacts], chosen: CertificateFile) -> bool:
    """Whether they are the chain in the chosen file; if that has none, whether the first is the issuer."""
    if not certificates:
        return False
    if chosen.chain:
        return tuple(facts.der for facts in certificates) == chosen.chain

    first = describe.describe_certificate(certificates[0])
    leaf = describe.describe_certificate(chosen.leaf)
    return first["subject"] == leaf["issuer"] and not leaf["self_signed"]
