# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that a CA had before its current one, and read the CRLs of all its keys. No private key is read.

A rotation keeps the old key and its certificate under their names with a key ID suffix, or else notes where they
are (ca_history.py). Each key has its own records.
"""

from __future__ import annotations

import datetime
import os
import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from ..._base import messages
from ..._base.errors import KeyopsError, StateError, record_missing_library
from ..._base.formats import times
from ..._base.formats.key_id_placeholder import PLACEHOLDER
from ..._base.fs import safe_files
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.remedies import Remedy
from ..._protocol.issuer_types import CaOptions
from . import ca_history, crl_dates, former_names
from .authority import CertificateAuthority, get_utc_time
from .ca_records import CRL_PEM, Records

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
    """The CRL of one key and name of a CA, and that certificate with its chain, both in PEM. Nothing is verified."""

    certificate: str
    crl: str


def find(params: CaOptions, current: CertificateAuthority) -> list[FormerKey]:
    """Return the CA's former keys with their former names."""
    found = _search_directory(params, current)
    try:
        _add_noted(found, params, current)
    except KeyopsError as error:
        cause = f"The former keys of a CA were not all searched for: {error.cause}"
        messages.report(Message("unreadable-ca-history", cause, error.remedy, place=params["certificate"]))
    for former in found.values():
        former_names.attach(former.ca, params)
    return list(found.values())


def _search_directory(params: CaOptions, current: CertificateAuthority) -> dict[str, FormerKey]:
    """Return by short key ID the former keys whose certificates are in the directory of the CA's own."""
    directory, own_name = os.path.split(os.path.abspath(params["certificate"]))
    try:
        names = sorted(os.listdir(directory))
    except OSError as error:
        cause = f"{directory} was not searched for former keys of the CA: {error.strerror}"
        messages.report(Message("unreadable-ca-history", cause, place=params["certificate"]))
        return {}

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
        former = _load(params, key, path, must_be_ca=base_name == own_name)  # any other may be the key's CSR
        if former and former.ca.key_id.startswith(short_id):
            found[short_id] = former
    return found


def _add_noted(found: dict[str, FormerKey], params: CaOptions, current: CertificateAuthority) -> None:
    """Add the former keys that rotations have noted. A note is this CA's if it has its file name or one of its keys."""
    notes = ca_history.list_kept_keys(params["certificate"])
    own_name = os.path.basename(params["certificate"])
    key_ids = [current.key_id, *(former.ca.key_id for former in found.values())]
    for successor in key_ids:  # also visits those that it appends
        for note in notes:
            if note.key_id in key_ids or (note.successor != successor and note.item_certificate != own_name):
                continue
            key_ids.append(note.key_id)
            if not os.path.lexists(note.certificate):  # the operator has removed it
                continue
            key = KeyLocation.parse(params["key"]).locate_predecessor(note.key_id, note.rotation_dir)
            former = _load(params, key, note.certificate)
            if former and former.ca.key_id == note.key_id:
                found[note.key_id[:16]] = former


def _load(params: CaOptions, key: str, path: str, must_be_ca: bool = True) -> FormerKey | None:
    """Return the former key with the certificate at a path, or None if that is unusable."""
    try:
        ca = CertificateAuthority(safe_files.read_file(path, follow_links=True))
    except KeyopsError as error:
        if must_be_ca:
            ca_history.report_unusable_key(path, error)
        return None
    return FormerKey(key, path, ca, Records(params["records"], params["certificate"], ca.key_id))


def read_crls(params: CaOptions, current: CertificateAuthority) -> list[KeyCrl]:
    """Return the CRLs of the CA's keys and names. An expired one of a former key is left out unless that is needed.

    Raises:
        FileError, StateError: A CRL is unreadable or damaged.
    """
    records = Records(params["records"], params["certificate"], current.key_id)
    crls = [found for found, _next_update in _read_key_crls(current, records)]
    for former in find(params, current):
        if former.has_expired:
            continue
        for found, next_update in _read_key_crls(former.ca, former.records):
            if times.now() < next_update or may_be_needed(former):
                crls.append(found)
    return crls


def may_be_needed(former: FormerKey) -> bool:
    """Return whether a former key is needed, or its damaged records leave that open."""
    try:
        return former.is_needed()
    except KeyopsError as error:
        cause = f"A former key of a CA counts as needed: {error.cause}"
        messages.report(Message("unreadable-ca-history", cause, error.remedy, place=former.certificate))
        return True


def _read_key_crls(ca: CertificateAuthority, records: Records) -> Iterator[tuple[KeyCrl, datetime.datetime]]:
    """Yield the CRL of each name of a key that has one, with its nextUpdate."""
    latest = _read_crl(os.path.join(records.path, CRL_PEM))
    for named in (*ca.former_names, ca):
        crl = None
        # Until the key signs again, its latest CRL still has the name that was replaced.
        if latest is not None and latest.issuer == named.chain[0].subject:
            crl = latest
        elif named is not ca:
            crl = _read_crl(records.locate_under_name(named.name_id, CRL_PEM))
        if crl is not None:
            yield (
                KeyCrl(named.encode_chain(), crl.public_bytes(Encoding.PEM).decode()),
                get_utc_time(crl, "next_update"),
            )


def _read_crl(path: str) -> x509.CertificateRevocationList | None:
    file = safe_files.read_existing(path, _MAX_CRL_SIZE)
    try:
        return x509.load_pem_x509_crl(file.content) if file else None
    except ValueError as error:
        raise StateError(f"{path} is damaged: remove it and run again") from error


def iterate_unexpired(records: Records, key_ids: Collection[str] | None = None) -> Iterator[x509.Certificate]:
    """Yield the unexpired recorded certificates of all keys or of these. Raise StateError if one is damaged."""
    for certificate in records.iterate_issued(key_ids):
        if times.now() <= get_utc_time(certificate, "not_valid_after"):
            yield certificate


def check_shared_url(former: FormerKey, crl_url: str | None) -> list[Message]:
    """Return a message if new certificates would name the URL at which clients expect a former key's CRL."""
    if not crl_url or PLACEHOLDER in crl_url or former.is_file_missing:
        return []
    point = x509.DistributionPoint([x509.UniformResourceIdentifier(crl_url)], None, None, None)
    for certificate in iterate_unexpired(former.records):
        if any(extension.value == x509.CRLDistributionPoints([point]) for extension in certificate.extensions):
            cause = (
                f"crl_url: certificates of the CA's former key {former.ca.key_id[:16]}... name {crl_url} too, but a "
                "URL serves the CRL of only one key"
            )
            remedy = Remedy(
                f"Put {PLACEHOLDER} into crl_url, renew the new key's certificates, and keep publishing "
                f"{former.records.path}/crl.der at the old URL (see docs/reference/ca.md, Former keys of a CA)"
            )
            return [Message("shared-crl-url", cause, remedy, former.certificate, former.ca.key_id)]
    return []
