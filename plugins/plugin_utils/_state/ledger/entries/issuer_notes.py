# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note in the vault which issuer a certificate was ordered from.

- A decryption key's certificate has a note. A host knows the issuer only of the certificates that were installed on it,
  so one that was recovered or copied with its key would otherwise stay when the inventory's issuer changes.
- So has a certificate with an email address, such as a person's, whose key may leave its host.
- So has each certificate of an issuer that cannot recognize its own. Only those with its note are revoked through it.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from .....module_utils._base.formats import canonical, paths
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-certificate-issuer/1"


def add(vault: Vault, issuer_ids: Mapping[bytes, str]) -> None:
    """Store the identity of each DER certificate's issuer."""
    objects = {_build_path(der): notes.dump(_FORMAT, issuer_id=issuer_id) for der, issuer_id in issuer_ids.items()}
    if objects:
        vault.create(objects)


def read(vault: Vault, certificates: Iterable[bytes]) -> dict[bytes, str]:
    """Return the identity of the issuer of each DER certificate that has a valid note."""
    by_digest = {canonical.hash_bytes(der): der for der in certificates}
    return {by_digest[digest]: issuer_id for digest, issuer_id in read_by_digest(vault, by_digest).items()}


def read_by_digest(vault: Vault, digests: Iterable[str]) -> dict[str, str]:
    """Return the same for certificates that are given by their SHA-256 fingerprints."""
    digests_by_path = {paths.certificate_issuer(digest): digest for digest in digests}
    issuer_ids = {}
    for path, content in vault.read(digests_by_path).items():
        note = notes.load(content, _FORMAT, ("issuer_id",))
        if note:
            issuer_ids[digests_by_path[path]] = note["issuer_id"]
    return issuer_ids


def _build_path(certificate: bytes) -> str:
    return paths.certificate_issuer(canonical.hash_bytes(certificate))
