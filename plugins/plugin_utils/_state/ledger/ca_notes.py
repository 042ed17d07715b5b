# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Index the CAs whose keys are tainted and those below them, so that certificate_standing.py finds what they issued.

A host may forge the certificates that it shows, and must not make another CA's certificates count as revoked. So a key
identifier is computed from the CA's public key, and never copied from a certificate. A subordinate CA is noted only if
its certificate is from the host that has proven possession of its key.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, VaultError
from ....module_utils._base.formats import canonical
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._pki.ca.ca_records import KEY_COMPROMISE
from ....module_utils._pki.keys import identity
from ....module_utils._pki.usage import certificate_reading
from ..vault.contract import Vault
from ..vault.open import EmptyVault
from . import certificate_chains, signing_register, standing
from .entries import key_notes, revoked_cas
from .entries.key_notes import KnownCertificate


def record_stolen(
    vault: Vault,
    key_ids: Collection[str],
    certificates: Iterable[bytes],
    list_stored: Callable[[], Iterable[KnownCertificate]],
) -> None:
    """Note the CAs among banned keys.

    Args:
        certificates: The DER of their certificates, which may lack a root's.
        list_stored: Returns at least all CA certificates in the vault. It is called only if a CA's key is banned.
    """
    public_keys = _store_ca_keys(vault, certificates)
    registered = signing_register.find_claimed_ca_keys(vault, key_ids)
    public_keys += signing_register.read_public_keys(vault, registered)
    if public_keys:
        _record(vault, public_keys, list_stored())


def record_banned(vault: Vault, certificates: Mapping[str, bytes]) -> None:
    """Note the banned CAs among some keys, which are given as DER certificates by key ID."""
    ca_ids = [key_id for key_id, certificate in certificates.items() if is_ca(certificate)]
    if not ca_ids:
        return
    banned = standing.find_banned(vault, ca_ids)
    of_banned = [certificates[key_id] for key_id in banned]
    record_stolen(vault, banned, of_banned, lambda: key_notes.iterate_certificates(vault))


def record_reported(vault: Vault | None, certificates: Iterable[bytes], digests: Collection[str], reason: str) -> None:
    """Taint the keys of the CA certificates that an issuer has revoked for compromise; report a failure.

    ``digests`` selects the revoked ones among the DER ``certificates``.
    """
    if reason != KEY_COMPROMISE or vault is None or isinstance(vault, EmptyVault):
        return
    revoked = [certificate for certificate in certificates if canonical.hash_bytes(certificate) in digests]
    try:
        public_keys = _store_ca_keys(vault, revoked)
        if public_keys:
            _record(vault, public_keys, key_notes.iterate_certificates(vault))
            revoked_cas.add_taints(vault, map(identity.key_id, public_keys))
    except VaultError as error:
        cause = f"{APPLY.name}, the status and the audit may not know that a revoked CA's certificates are invalid"
        messages.report(Message("vault-not-updated", f"{cause}: {error.cause}", error.remedy))


def _record(vault: Vault, public_keys: Collection[bytes], stored: Iterable[KnownCertificate]) -> None:
    """Note the CAs with these DER public keys, and all CAs that the ``stored`` certificates show below them."""
    subordinates = _list_proven_ca_certificates(vault, stored)
    key_ids: dict[str, str] = {}
    while public_keys:
        for public_key in public_keys:
            ca_ids = certificate_chains.compute_identifiers(public_key)
            key_ids.update(dict.fromkeys(ca_ids, identity.key_id(public_key)))
        public_keys = _find_new_subordinates(subordinates, key_ids)
    revoked_cas.add_to_index(vault, key_ids)


def _find_new_subordinates(certificates: Iterable[KnownCertificate], key_ids: Mapping[str, str]) -> list[bytes]:
    """Return the public keys that these CAs have certified, except their own. ``key_ids`` is by key identifier."""
    public_keys = []
    for certificate in certificates:
        if certificate_chains.read_ca_id(certificate.der) in key_ids and certificate.key_id not in key_ids.values():
            public_keys.append(identity.public_key_of_certificate(certificate.der))
    return public_keys


def _list_proven_ca_certificates(vault: Vault, stored: Iterable[KnownCertificate]) -> list[KnownCertificate]:
    """Return the stored CA certificates that were observed on the host that has registered their key."""
    certificates = [certificate for certificate in stored if is_ca(certificate.der)]
    hosts = signing_register.read_claimed_hosts(vault, {certificate.key_id for certificate in certificates})
    return [certificate for certificate in certificates if hosts.get(certificate.key_id) == certificate.host]


def _store_ca_keys(vault: Vault, certificates: Iterable[bytes]) -> list[bytes]:
    """Store the CA certificates among these, against which the index is verified. Return their DER public keys."""
    ca_certificates = [certificate for certificate in certificates if is_ca(certificate)]
    if not ca_certificates:
        return []
    known = [key_notes.parse_certificate("", certificate) for certificate in ca_certificates]
    key_notes.add_certificates(vault, filter(None, known))
    return [identity.public_key_of_certificate(certificate) for certificate in ca_certificates]


def is_ca(certificate: bytes) -> bool:
    """Return whether this DER is a CA certificate."""
    try:
        return certificate_reading.read_tolerantly(certificate, "").is_authority
    except FormatError:
        return False
