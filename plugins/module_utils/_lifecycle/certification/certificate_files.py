# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and build the certificate files that are put into service: from an issuer, at ``*.next``, or for a token.

Any encoding that certificate_reading.py supports is accepted. Only certificates and CSRs leave the host, as PEM; the
controller validates them (plugin_utils/_certificates/issued.py).
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TypedDict

from ..._base.errors import FileError, FormatError
from ..._base.fs import safe_files
from ..._base.remedies import offer
from ..._pki.keys import certificate_parts, pem
from ..._pki.keys.identity import key_id_of_certificate
from ..._pki.usage import certificate_reading
from ..._pki.usage.key_evidence import CertificateFacts
from ..key_access import key_bundles
from ..key_access.key_files import choose_next_protection, path_in_errors

#: The default and widest mode of a certificate file.
_MODE = 0o644


class Target(TypedDict):
    """The members of an item that determine how its certificate is stored."""

    key: str | None
    passphrase: str | None
    certificate: str


@dataclass(frozen=True)
class CertificateFile:
    """A file with its certificates and CSRs (``parts``). If parsing failed, ``problem`` is the reason."""

    file: safe_files.ExistingFile = field(repr=False)
    parts: tuple[CertificateFacts, ...]
    problem: str = ""

    @property
    def digest(self) -> str:
        """The SHA-256 digest of the file."""
        return hashlib.sha256(self.file.content).hexdigest()

    @property
    def certificates(self) -> list[CertificateFacts]:
        """The file's certificates, without CSRs."""
        return [part for part in self.parts if part.kind == certificate_parts.CERTIFICATE]

    def select_chain(self, key_id: str) -> CertificateFile:
        """Return a copy with only the certificate of this key and its issuers, in that order."""
        # Not at the top: a run without changes builds no chain.
        from ..._pki.ca import ca_replies

        return replace(self, parts=ca_replies.build_path(self.parts, key_id) or self.parts)

    @property
    def text(self) -> str:
        """The certificates and CSRs as PEM (RFC 7468), without challenge passwords."""
        return b"".join(pem.write(part.kind.upper(), part.public_der) for part in self.parts).decode()


def read(path: str, passphrase: str | None = None) -> CertificateFile | None:
    """Parse a file of certificates or CSRs, or return None if it is missing. With a passphrase, it may be PKCS#12."""
    existing = safe_files.read_existing(path, follow_links=True)
    if existing is None:
        return None
    try:
        # The PKCS#12 format encrypts certificates too.
        if passphrase and key_bundles.is_keystore(existing.content):
            with path_in_errors(path):
                certificates = key_bundles.import_keystores().read(existing.content, passphrase).certificates
            return CertificateFile(existing, tuple(certificate_reading.read_der(der, path) for der in certificates))
        return CertificateFile(existing, certificate_reading.parse(existing.content, path))
    except FormatError as error:
        return CertificateFile(existing, (), str(error))


def read_ca_reply(path: str) -> CertificateFile | None:
    """Parse a certificate file from a CA, which may be PKCS#7, or return None if it is missing."""
    existing = safe_files.read_existing(path, follow_links=True)
    if existing is None:
        return None
    # Not at the top: a run without changes reads no reply.
    from ..._pki.ca import ca_replies

    try:
        return CertificateFile(existing, ca_replies.parse(existing.content, path))
    except FormatError as error:
        return CertificateFile(existing, (), str(error))


def read_key_certificates(path: str | None, key_id: str, passphrase: str | None) -> list[CertificateFacts]:
    """Return the certificates of this key that the file contains, if there is a file."""
    if not path:
        return []
    file = read(path, passphrase)
    if file is None:
        return []
    return [certificate for certificate in file.certificates if certificate.key_id == key_id]


def build_new_file(item: Target, existing: safe_files.ExistingFile | None, ders: Sequence[bytes]) -> safe_files.NewFile:
    """Return a file with this chain in the existing file's format: PEM, DER, or together with the private key."""
    path = item["certificate"]
    if key_bundles.is_requested(item):
        with path_in_errors(path):
            facts = key_bundles.read_facts(existing.content, item["passphrase"]) if existing else None
            if existing is None or facts is None or facts.key_id != key_id_of_certificate(ders[0]):
                raise FileError(f"{path}: it no longer holds the key of the CSR", offer("run again", "repeat"))
            content = key_bundles.replace_contents(existing.content, existing.content, ders, item["passphrase"])
        protection = safe_files.choose_replacement_protection(existing, None, None, None)
    else:
        is_der = existing is not None and existing.content[:1] == b"\x30" and not pem.looks_like_pem(existing.content)
        content = ders[0] if is_der else b"".join(pem.write("CERTIFICATE", der) for der in ders)
        protection = choose_next_protection(existing, None, None, None, _MODE, _MODE)
    return safe_files.NewFile(path, content, **protection, needs_attributes=True)


def complete_chain(new_ders: list[bytes], old: CertificateFile | None) -> list[bytes]:
    """Return the new certificates, with the old file's chain if the CA sent only the leaf and that chain matches it."""
    if len(new_ders) > 1 or old is None or len(old.certificates) < 2:
        return new_ders
    # Not at the top: most CAs send their chain.
    from . import kept_chains

    return kept_chains.complete_chain(new_ders, [certificate.der for certificate in old.certificates])
