# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that a CA had before its current one, and read the CRLs of all its keys. No private key is read.

A rotation keeps the old key and its certificate under their names with a key ID suffix. Each key has its own records.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._ca import crl_dates
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.authority import (
    CertificateAuthority,
    get_utc_time,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._ca.ca_records import CRL_PEM, Records
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyopsError,
    StateError,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times, x509_loading
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.key_id_placeholder import PLACEHOLDER
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.issuer_types import CaOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_KEPT_NAME = re.compile(r"(.+)\.([0-9a-f]{16})")
_MAX_CRL_SIZE = 256 * 1024 * 1024


@dataclass(frozen=True)
class FormerKey:
    """A replaced key of a CA, which may be banned or removed by now. ``key`` and ``certificate`` are locations."""

    key: str = field(repr=False)
    certificate: str
    ca: CertificateAuthority
    records: Records

    @property
    def has_expired(self) -> bool:
        """Whether its own chain has expired, and with it all that it has issued."""
        return self.ca.not_after <= times.now()

    @property
    def is_file_missing(self) -> bool:
        """Whether it was in a file that is gone. Only a login shows whether a key is still on its token."""
        file = KeyLocation.parse(self.key).file
        return file is not None and not os.path.lexists(file)

    def has_due_crl(self, params: CaOptions) -> bool:
        """Return whether it has signed CRLs, and the next one is due."""
        if self.has_expired or not self.ca.may_sign_crls or not self.records.is_in_use():
            return False
        is_offline = params.get("offline", False)
        return crl_dates.read_fresh_next_update(self.ca, self.records, params["crl_days"], is_offline) is None

    def is_needed(self) -> bool:
        """Return whether one of its certificates may be unexpired. Missing records prove nothing."""
        if self.has_expired:
            return False
        return not self.records.is_in_use() or any(iterate_unexpired(self.records))


@dataclass(frozen=True)
class KeyCrl:
    """The CRL of one key of a CA, and that key's certificate with its chain, both in PEM. Nothing is verified."""

    key_id: str
    certificate: str
    crl: str
    is_former: bool


def find(params: CaOptions, current: CertificateAuthority, warnings: list[str]) -> list[FormerKey]:
    """Return the CA's former keys whose certificates are in the directory of its own, and add to ``warnings``."""
    directory, own_name = os.path.split(os.path.abspath(params["certificate"]))
    try:
        names = sorted(os.listdir(directory))
    except OSError as error:
        warnings.append(f"{directory} was not searched for former keys of the CA: {error.strerror}")
        return []

    found: dict[str, FormerKey] = {}
    for match in filter(None, map(_KEPT_NAME.fullmatch, names)):
        base_name, short_id = match.groups()
        if short_id in found or current.key_id.startswith(short_id):
            continue
        path = os.path.join(directory, match[0])
        key = KeyLocation.parse(params["key"]).locate_predecessor(short_id)
        # The issuer may name a copy of the item's certificate, such as its fullchain, which a rotation does not keep.
        if base_name != own_name and (not os.path.exists(key) or os.path.realpath(key) == os.path.realpath(path)):
            continue
        try:
            ca = CertificateAuthority(safe_files.read_file(path, follow_links=True))
        except KeyopsError as error:
            if base_name == own_name:  # any other file may be the key's CSR
                warnings.append(f"A former key of a CA cannot revoke until you restore {path}: {error}")
            continue
        if ca.key_id.startswith(short_id):
            found[short_id] = FormerKey(key, path, ca, Records(params["records"], params["certificate"], ca.key_id))
    return list(found.values())


def read_crls(params: CaOptions, current: CertificateAuthority, warnings: list[str]) -> list[KeyCrl]:
    """Return the CRL of the CA's current key, if it has one, and the unexpired CRLs of its former keys.

    Raises:
        FileError, StateError: A CRL is unreadable or damaged.
    """
    cas = [current, *(former.ca for former in find(params, current, warnings) if not former.has_expired)]
    crls = []
    for ca in cas:
        path = os.path.join(Records(params["records"], params["certificate"], ca.key_id).path, CRL_PEM)
        file = safe_files.read_existing(path, _MAX_CRL_SIZE)
        if file is None:
            continue
        try:
            crl = x509.load_pem_x509_crl(file.content)
        except ValueError as error:
            raise StateError(f"{path} is damaged: remove it and run again") from error
        if ca is current or times.now() < get_utc_time(crl, "next_update"):
            chain = b"".join(certificate.public_bytes(Encoding.PEM) for certificate in ca.chain)
            crls.append(KeyCrl(ca.key_id, chain.decode(), crl.public_bytes(Encoding.PEM).decode(), ca is not current))
    return crls


def iterate_unexpired(records: Records, key_ids: Collection[str] | None = None) -> Iterator[x509.Certificate]:
    """Yield the unexpired recorded certificates of all keys or of these. Raise StateError if one is damaged."""
    for key_id, serial in records.list_issued():
        if key_ids is not None and key_id not in key_ids:
            continue
        path = os.path.join(records.path, "issued", f"{key_id}-{serial}.pem")
        try:
            der = pem.read_contents(safe_files.read_file(path), pem.CERTIFICATE)[0]
            certificate = x509_loading.load_certificate(der)
        except FormatError as error:
            raise StateError(f"{path} is damaged ({error}): restore it from a backup") from error
        if times.now() <= get_utc_time(certificate, "not_valid_after"):
            yield certificate


def warn_of_shared_url(former: FormerKey, crl_url: str | None) -> list[str]:
    """Return a warning if new certificates would name the URL at which clients expect a former key's CRL."""
    if not crl_url or PLACEHOLDER in crl_url or former.is_file_missing:
        return []
    point = x509.DistributionPoint([x509.UniformResourceIdentifier(crl_url)], None, None, None)
    for certificate in iterate_unexpired(former.records):
        if any(extension.value == x509.CRLDistributionPoints([point]) for extension in certificate.extensions):
            return [
                f"crl_url: certificates of the CA's former key {former.ca.key_id[:16]}... name {crl_url} too, but a "
                f"URL serves the CRL of only one key. Put {PLACEHOLDER} into crl_url, renew the new key's "
                f"certificates, and keep publishing {former.records.path}/crl.der at the old URL (see "
                "docs/reference/certificates.md, Former keys of a CA)"
            ]
    return []
