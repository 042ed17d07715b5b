# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find in the vault the certificates that go to a key's owner with the key."""

from __future__ import annotations

from collections.abc import Collection
from itertools import chain

from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import key_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import archived_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import ca_chains, key_notes, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def find(vault: Vault, key_ids: Collection[str]) -> dict[str, list[str]]:
    """Return for each key, in PEM, all its known certificates, newest first, and then those of their CAs."""
    own = _find_own(vault, key_ids)
    stored_chains = ca_chains.read(vault, [certificate.der for certificate in chain.from_iterable(own.values())])
    parsed_cas = {ca.der: ca for ca in key_certificates.parse_all(chain.from_iterable(stored_chains.values()))}

    found = {}
    for key_id, certificates in own.items():
        delivered = [certificate.der for certificate in certificates]
        for certificate in certificates:
            candidates = [parsed_cas[der] for der in stored_chains[certificate.der] if der in parsed_cas]
            delivered += key_certificates.find_chain(certificate, candidates)
        found[key_id] = [pem.write("CERTIFICATE", der).decode() for der in dict.fromkeys(delivered)]
    return found


def _find_own(vault: Vault, key_ids: Collection[str]) -> dict[str, list[CertificateFacts]]:
    """Return each key's certificates, newest first.

    The notes also have refused certificates. One with which an archived key could sign is left out.
    """
    noted: dict[str, list[bytes]] = {key_id: [] for key_id in key_ids}
    for note in key_notes.read_certificates(vault, noted):
        noted[note.key_id].append(note.der)

    revisions = records.read_valid(vault, key_ids)
    own = {}
    for key_id in key_ids:
        archived = archived_certificates.list_for_key(revisions[key_id], key_id)
        certificates = key_certificates.parse_all(archived_certificates.sort_newest_first({*archived, *noted[key_id]}))
        own[key_id] = []
        for certificate in certificates:
            if not revisions[key_id] or certificate.der in archived or key_certificates.only_encrypts(certificate):
                own[key_id].append(certificate)
    return own
