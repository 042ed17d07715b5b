# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer what the vault knows about some keys, whichever host has or had them. holders.py answers who that is.

The answers include the unverified claims of hosts, so they select no key for a ban or a revocation.
"""

from __future__ import annotations

from collections.abc import Collection

from ....module_utils._pki.keys import identity
from ..vault.contract import Vault
from . import records, signing_register, standing
from .entries import key_notes
from .key_evidence import Archives


def find_archived_or_registered(vault: Vault, key_ids: Collection[str]) -> set[str]:
    """Return the keys that have an archive record or an entry in the signing register, valid or not."""
    return {*records.read_first_revisions(vault, key_ids), *signing_register.find_registered(vault, key_ids)}


def find_unknown(vault: Vault, key_ids: Collection[str]) -> set[str]:
    """Return the keys that are neither archived, banned, registered, certified nor replaced."""
    unknown = set(key_ids)
    unknown -= standing.find_banned(vault, key_ids)
    unknown -= signing_register.find_registered(vault, key_ids)
    unknown.difference_update(records.select_listed(vault, unknown))
    if unknown:
        unknown -= _find_certified(vault, unknown)
        unknown -= {rotation.key_id for rotation in key_notes.read_replacements(vault, unknown)}
    return unknown


def _find_certified(vault: Vault, key_ids: Collection[str]) -> set[str]:
    return {certificate.key_id for certificate in key_notes.read_certificates(vault, key_ids)}


def list_certificates(vault: Vault, archives: Archives, key_ids: Collection[str]) -> set[bytes]:
    """Return the DER certificates in the keys' notes and archives. An archive may also have those of other keys."""
    certificates = {certificate.der for certificate in key_notes.read_certificates(vault, key_ids)}
    for key_id in key_ids:
        for record in archives.get(key_id, ()):
            certificates.update(record.certificates)
    return certificates


def list_algorithms(vault: Vault, archives: Archives, key_ids: Collection[str]) -> set[str]:
    """Return the algorithms that the signing register, the archives and the certificates show for these keys."""
    algorithms = signing_register.read_claimed_algorithms(vault, key_ids)
    for key_id in key_ids:
        algorithms.update(record.algorithm for record in archives.get(key_id, ()))
    for certificate in key_notes.read_certificates(vault, key_ids):
        public_key = identity.public_key_of_certificate(certificate.der)
        algorithms.add(identity.read_algorithm_name(public_key))
    return algorithms


def read_certificates(vault: Vault, digests: Collection[str]) -> list[bytes]:
    """Return the DER of those certificates with these digests that the vault's notes have."""
    return key_notes.read_certificates_by_digest(vault, digests)
