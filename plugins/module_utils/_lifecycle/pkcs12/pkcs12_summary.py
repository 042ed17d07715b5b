# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the keys, certificates and protection of a PKCS#12 file that has a MAC."""

from __future__ import annotations

import contextlib
import hashlib
from dataclasses import dataclass

from ..._base.errors import FormatError, KeyUnreadable
from ..._custody.sealing import cms_parts
from ..._pki.keys import pkcs8
from ..._pki.keys.containers import pkcs12
from . import export_profiles, pkcs12_mac, pkcs12_open, pkcs12_write


@dataclass(frozen=True)
class KeySummary:
    """A key in a PKCS#12 file; ``certificate`` is a digest."""

    key_id: str
    friendly_name: str | None
    certificate: str | None


@dataclass(frozen=True)
class FileSummary:
    """The public facts of a PKCS#12 file.

    Attributes:
        keys: Sorted by key ID.
        chain: The sorted digests of the other certificates.
        profile: The name of the export profile, or ``other``.
        windows_provider: The provider that all keys name, or None.
    """

    keys: tuple[KeySummary, ...]
    chain: tuple[str, ...]
    profile: str
    mac: pkcs12_mac.Mac
    windows_provider: str | None = None


def read(data: bytes, password: str) -> FileSummary:
    """Verify and decrypt a PKCS#12 file, and return its key IDs, certificate digests and algorithms.

    Raises:
        WrongPassphrase: The password is wrong.
        KeyUnreadable: The file is not valid PKCS#12, has no MAC, or has too many iterations.
    """
    decrypted = pkcs12_open.decrypt(data, password)
    if decrypted.mac is None:
        raise KeyUnreadable("not a readable PKCS#12 file: it has no MAC, so it may have been altered")

    contents = decrypted.contents
    with pkcs12_open.translate_format_errors():
        keys, chain = _describe_contents(contents)
        providers = {
            pkcs12_open.read_bmp_string_attribute(attributes, pkcs12_write.WINDOWS_PROVIDER)
            for attributes in contents.key_attributes
        }
    profile = export_profiles.identify_profile(list(decrypted.schemes), decrypted.mac.hash)
    provider = providers.pop() if len(providers) == 1 else None
    return FileSummary(keys, chain, profile, decrypted.mac, provider)


def _describe_contents(contents: pkcs12.Contents) -> tuple[tuple[KeySummary, ...], tuple[str, ...]]:
    """Return each PKCS#12 key's ID, name and certificate digest, and the digests of the remaining certificates.

    Certificates are matched to keys by their public key, regardless of the bag attributes.
    """
    certified_key_ids = [_compute_certificate_key_id(certificate) for certificate in contents.certificates]
    key_ids = [compute_key_id(key) for key in contents.keys]

    digests = set()
    digests_by_key_id: dict[str, str] = {}
    for certificate, key_id in zip(contents.certificates, certified_key_ids):
        digest = _compute_sha256(certificate)
        digests.add(digest)
        if key_id in key_ids:
            digests_by_key_id.setdefault(key_id, digest)

    keys = []
    for key_id, attributes in zip(key_ids, contents.key_attributes):
        keys.append(KeySummary(key_id, pkcs12_open.read_friendly_name(attributes), digests_by_key_id.get(key_id)))
    keys.sort(key=lambda key: key.key_id)
    chain = digests - set(digests_by_key_id.values())
    return tuple(keys), tuple(sorted(chain))


def compute_key_id(key: bytes) -> str:
    """Return the SHA-256 digest of a DER PrivateKeyInfo's public key."""
    return _compute_sha256(pkcs8.extract_public_key(pkcs8.parse(key)))


def _compute_certificate_key_id(certificate: bytes) -> str:
    """Return the SHA-256 digest of a DER certificate's public key, or an empty string if it is malformed."""
    with contextlib.suppress(FormatError):
        return _compute_sha256(cms_parts.read_certificate_parts(certificate)[2])
    return ""


def _compute_sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()
