# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find in the vault the certificates that go to a key's owner with the key.

Any host can claim a certificate. For an archived key, only the claims of the hosts that have archived it count.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import chain

from ....module_utils._base.formats.record import Record
from ....module_utils._custody.release import archived_certificates
from ....module_utils._lifecycle.pkcs12 import key_certificates
from ....module_utils._pki.keys import pem
from ....module_utils._pki.usage.key_evidence import CertificateFacts
from ..vault.contract import Vault
from . import records
from .entries import ca_chains, key_notes


def find(vault: Vault, key_ids: Collection[str]) -> dict[str, list[str]]:
    """Return for each key, in PEM, all its known certificates, newest first, and then those of their CAs."""
    noted: dict[str, list[key_notes.KnownCertificate]] = {key_id: [] for key_id in key_ids}
    for note in key_notes.read_certificates(vault, noted):
        noted[note.key_id].append(note)
    revisions = records.read_valid(vault, noted)

    own = {}
    hosts: dict[bytes, set[str]] = {}
    for key_id, notes in noted.items():
        key_hosts = {revision.host for revision in revisions[key_id]} or {note.host for note in notes}
        own[key_id] = _list_own(key_id, revisions[key_id], [note.der for note in notes if note.host in key_hosts])
        hosts.update({certificate.der: key_hosts for certificate in own[key_id]})
    stored_chains = ca_chains.read(vault, hosts)
    parsed_cas = {ca.der: ca for ca in key_certificates.parse_all(chain.from_iterable(stored_chains.values()))}

    found = {}
    for key_id, certificates in own.items():
        delivered = [certificate.der for certificate in certificates]
        for certificate in certificates:
            candidates = [parsed_cas[der] for der in stored_chains[certificate.der] if der in parsed_cas]
            delivered += key_certificates.find_chain(certificate, candidates)
        found[key_id] = [pem.write("CERTIFICATE", der).decode() for der in dict.fromkeys(delivered)]
    return found


def list_cas(vault: Vault, revisions: Mapping[str, Sequence[Record]]) -> list[bytes]:
    """Return the unverified DER certificates of the CAs above those in the records, which are given by key ID."""
    hosts = {}
    for key_id, key_revisions in revisions.items():
        for certificate in _list_own(key_id, key_revisions, ()):
            hosts[certificate.der] = {revision.host for revision in key_revisions}
    return sorted(set(chain.from_iterable(ca_chains.read(vault, hosts).values())))


def _list_own(key_id: str, revisions: Sequence[Record], noted: Iterable[bytes]) -> list[CertificateFacts]:
    """Return a key's certificates, newest first.

    The notes also have refused certificates. One with which an archived key could sign is left out.
    """
    archived = archived_certificates.list_for_key(revisions, key_id)
    own = []
    for certificate in key_certificates.parse_all(archived_certificates.sort_newest_first({*archived, *noted})):
        if not revisions or certificate.der in archived or key_certificates.only_encrypts(certificate):
            own.append(certificate)
    return own


def remember_chains(vault: Vault, host: str, certificates_by_key: Iterable[tuple[str, Sequence[bytes]]]) -> None:
    """Store the chains among the DER certificates that a host has for decryption keys, given with their IDs."""
    chains = []
    for key_id, certificates in certificates_by_key:
        parsed = key_certificates.parse_all(certificates)
        for certificate in parsed:
            if certificate.key_id == key_id:
                chains.append([certificate.der, *key_certificates.find_chain(certificate, parsed)])
    ca_chains.add(vault, host, chains)
