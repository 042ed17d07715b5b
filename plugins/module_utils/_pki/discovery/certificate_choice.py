# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose a key's certificate file among the files that a search found, and the copies that must be kept current.

Later runs write to these paths, usually as root, and any user can copy a certificate or issue one for a public key.
Therefore only files owned by root or by the key's owner are chosen, and a copy must be in the directory of the key or
of the certificate.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field

from ..._base.errors import FormatError, KeyopsError
from ..._base.formats import times
from ..._base.fs import safe_files
from ..._protocol.private_key_info import CertificatePaths
from ..keys import pem
from ..usage import certificate_reading, untrusted_files
from ..usage.key_evidence import CertificateFacts
from . import describe
from .file_contents import is_only_pem_or_der
from .search import FileInfo, LocatedCertificate

_FILE_EXTENSIONS = (".pem", ".crt", ".cer")


@dataclass(frozen=True)
class CertificateFile:
    """A file that starts with a key's certificate; ``chain`` is the DER of the certificates that follow."""

    path: str
    leaf: CertificateFacts
    chain: tuple[bytes, ...] = field(default=(), repr=False)

    @property
    def is_valid(self) -> bool:
        """Whether the current time is within the validity period of the leaf certificate."""
        description = describe.describe_certificate(self.leaf)
        not_before = description["not_before"] or ""
        not_after = description["not_after"] or ""
        return not_before <= times.format_time(times.now()) <= not_after


def is_usable_as_option(path: str) -> bool:
    """Return whether a path can be reported to the user and then used unchanged as the value of a module option.

    It must be printable, because this module's results escape other characters, and have no ``$``, which Ansible
    would expand.
    """
    return untrusted_files.format_path(path) == path and "$" not in path


def list_candidates(
    key_file: FileInfo, certificates: Sequence[LocatedCertificate], problems: list[str]
) -> list[CertificateFile]:
    """Return the files that may be a key's certificate file, the most likely first.

    Args:
        certificates: All certificates for this key that the search found.
        problems: Receives a message for each file that cannot be read.
    """
    candidates = []
    for certificate in certificates:
        for path in certificate.paths:
            in_file = tuple(facts.der for facts in _read_eligible_file(path, key_file, problems))
            if in_file and in_file[0] == certificate.facts.der:
                candidates.append(CertificateFile(path, certificate.facts, in_file[1:]))
    return sorted(candidates, key=lambda file: _rank_candidate(file, key_file.path))


def _rank_candidate(file: CertificateFile, key_path: str) -> tuple[bool, bool, int, bool, bool, bool, str]:
    """Return a sort key that puts the most likely certificate file of a key first.

    In order of importance, it prefers the key file itself, a currently valid certificate, a path close to the key, a
    usual file extension, a file with a chain, and the same base name as the key.
    """
    common_length = len(os.path.commonpath([file.path, key_path]))
    has_other_name = os.path.basename(file.path).split(".")[0] != os.path.basename(key_path).split(".")[0]
    is_backup = not file.path.endswith(_FILE_EXTENSIONS)
    return (
        file.path != key_path,
        not file.is_valid,
        -common_length,
        is_backup,
        not file.chain,
        has_other_name,
        file.path,
    )


def _read_eligible_file(
    path: str, key_file: FileInfo, problems: list[str], is_copy: bool = False
) -> tuple[CertificateFacts, ...]:
    """Return a file's certificates in order, or none if later runs could not safely write a key's certificate to it.

    The file must belong to root or the key file's owner, contain only PEM or DER, hold no private key unless it is the
    key file, and have a path that Ansible passes on unchanged.

    Args:
        problems: Receives a message if the file cannot be read.
        is_copy: Whether the file would be replaced as a whole, in which case it may contain only certificates.
    """
    try:
        file = safe_files.read_existing(path)
        if file is None or file.uid not in (0, key_file.uid):
            return ()
        if not is_usable_as_option(path) or not is_only_pem_or_der(file.content):
            return ()
        if path != key_file.path and pem.has_private_key_label(file.content):
            return ()
        if is_copy and any(block.label not in pem.CERTIFICATE for block in pem.split(file.content)):
            return ()
        return tuple(facts for facts in certificate_reading.parse(file.content, path) if facts.kind == "certificate")
    except FormatError:  # another format, such as PKCS#7; the proposal lists it as a file that is not kept current
        return ()
    except KeyopsError as error:
        problems.append(untrusted_files.format_path(str(error)))
        return ()


def find_copies(
    key_file: FileInfo, chosen: CertificateFile, others: Sequence[CertificateFile], problems: list[str]
) -> CertificatePaths:
    """Find further files that hold a key's certificate, its chain, or both, so that renewals can update them too.

    Args:
        chosen: The key's main certificate file, with which they must agree.
        others: The other files that start with a certificate of the key.
        problems: Receives a message for each file that cannot be read.

    Returns:
        A path for each of the options ``leaf``, ``chain`` and ``fullchain`` for which a file was found.
    """
    directories = {os.path.dirname(key_file.path), os.path.dirname(chosen.path)}
    leaf_paths = []
    fullchain_paths = []
    for file in others:
        if file.leaf.der != chosen.leaf.der:
            continue
        if os.path.dirname(file.path) not in directories or not file.path.endswith(_FILE_EXTENSIONS):
            continue
        if not _read_eligible_file(file.path, key_file, problems, is_copy=True):
            continue

        if not file.chain:
            leaf_paths.append(file.path)
        elif file.chain == chosen.chain:
            fullchain_paths.append(file.path)

    chain_paths = []
    if chosen.chain or chosen.path != key_file.path:
        chain_paths = _find_chain_files(key_file, chosen, problems)

    copies: CertificatePaths = {}
    if leaf_paths:
        copies["leaf"] = leaf_paths[0]
    if chain_paths:
        copies["chain"] = chain_paths[0]
    if fullchain_paths:
        copies["fullchain"] = fullchain_paths[0]
    return copies


def _find_chain_files(key_file: FileInfo, chosen: CertificateFile, problems: list[str]) -> list[str]:
    """Return the paths of the files next to the certificate file ``chosen`` that contain its CA chain.

    The file name must contain "chain". The same content in ca.pem may be a service's trust anchors, which must not
    change when the issuer does. A message about each unreadable file is appended to ``problems``.
    """
    directory = os.path.dirname(chosen.path)
    chain_paths = []
    for name in sorted(untrusted_files.list_directory(directory, problems)):
        if "chain" not in name or not name.endswith(_FILE_EXTENSIONS):
            continue
        path = os.path.join(directory, name)
        if os.path.islink(path) or path == chosen.path:
            continue

        certificates = _read_eligible_file(path, key_file, problems, is_copy=True)
        if _is_chain(certificates, chosen):
            chain_paths.append(path)
    return chain_paths


def _is_chain(certificates: Sequence[CertificateFacts], chosen: CertificateFile) -> bool:
    """Return whether the certificates are the CA chain of the leaf certificate in the file ``chosen``.

    They must equal the chain in that file or, if it has none, begin with the leaf's issuer.
    """
    if not certificates:
        return False
    if chosen.chain:
        return tuple(facts.der for facts in certificates) == chosen.chain

    first = describe.describe_certificate(certificates[0])
    leaf = describe.describe_certificate(chosen.leaf)
    return first["subject"] == leaf["issuer"] and not leaf["self_signed"]
