# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which root CAs the hosts have had, and where.

A root is a registered CA key with a CA certificate that names its own subject as its issuer. Certificates and locations
are the claims of hosts, so they may only keep a key from being generated, or a root from being dropped.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.keys import root_certificates
from ..vault.contract import Vault
from . import ca_notes, signing_register, standing
from .entries import key_notes, managed_keys, observed_keys
from .entries.key_notes import KnownCertificate, Replacement
from .signing_register import SigningKey

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class Place:
    """A location on a host."""

    host: str
    location: str


@dataclass(frozen=True)
class KnownRoot:
    """The key of a root CA.

    Attributes:
        subjects: The subjects of its root certificates.
        places: Where it was generated or first seen, followed by the other locations at which runs have seen it.
    """

    key_id: str
    subjects: frozenset[x509.Name]
    places: tuple[Place, ...]


def list_current(vault: Vault) -> list[KnownRoot]:
    """Return the roots whose keys are neither banned nor replaced by a rotation, the latest first.

    This reads the whole signing register.
    """
    key_ids = signing_register.find_claimed_ca_keys(vault, signing_register.list_ids(vault))
    replacements = key_notes.read_replacements(vault, key_ids)
    key_ids -= {replacement.key_id for replacement in replacements}
    key_ids -= standing.find_banned(vault, key_ids)
    certificates = key_notes.read_certificates(vault, key_ids)

    roots = []
    for entry in sorted(signing_register.read_proven(vault, key_ids), key=lambda entry: entry.created, reverse=True):
        own = [certificate for certificate in certificates if certificate.key_id == entry.key_id]
        subjects = {_read_root_subject(certificate.der) for certificate in own}
        root_subjects = frozenset(subject for subject in subjects if subject is not None)
        if root_subjects:
            roots.append(KnownRoot(entry.key_id, root_subjects, _list_places(vault, entry, own, replacements)))
    return roots


def list_origins(vault: Vault, key_ids: Collection[str]) -> set[Place]:
    """Return the locations for which these keys were generated, or at which a rotation has replaced them."""
    places = [Place(entry.host, entry.place) for entry in signing_register.read_proven(vault, key_ids)]
    places += [Place(note.host, note.location) for note in key_notes.read_replacements(vault, key_ids)]
    return {Place(place.host, KeyLocation.parse(place.location).identity_in_use) for place in places}


def list_certificate_files(vault: Vault, key_id: str) -> set[Place]:
    """Return the certificate files that items have named for the locations from which a key originates."""
    files = set()
    for origin in list_origins(vault, [key_id]):
        for key, path in managed_keys.find_undeclared(vault, origin.host, declared=()).items():
            if KeyLocation.parse(key).identity_in_use == origin.location:
                files.add(Place(origin.host, path))
    return files


def _read_root_subject(der: bytes) -> x509.Name | None:
    """Return the subject of a root certificate; None for any other certificate, and for a malformed one."""
    if not ca_notes.is_ca(der):
        return None
    try:
        with x509_loading.translate_errors():
            certificate = x509_loading.load_certificate(der)
            return certificate.subject if root_certificates.is_root(der) else None
    except FormatError:
        return None


def _list_places(
    vault: Vault, entry: SigningKey, certificates: Iterable[KnownCertificate], replacements: Iterable[Replacement]
) -> tuple[Place, ...]:
    """Return a key's locations. The signing register has only the first, which is temporary for a successor."""
    places = [Place(note.host, note.location) for note in replacements if note.successor == entry.key_id]
    if not places:
        places.append(Place(entry.host, entry.place))

    hosts = sorted({certificate.host for certificate in certificates if certificate.host})
    for host, keys in observed_keys.read_all(vault, hosts).items():
        for location, key_id in observed_keys.list_last_certified(keys).items():
            if key_id == entry.key_id:
                places.append(Place(host, location))
    return tuple(dict.fromkeys(places))
