# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Confirm that a key is archived, before it is certified or activated. Removing a key takes more (removal_check.py).

Invariant: an archive is confirmed only if a recovery would accept it. Its record is valid, and no freeze blocks it.
Enough agents for a quorum have readable certificates. The sealed key and every share are intact, and are addressed to
the groups and agents that the record names. Ciphertext shows no more: only a quorum can verify its content.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from ....module_utils._base.formats import canonical, paths
from ....module_utils._base.formats.record import Record
from ....module_utils._custody.release import revisions
from ....module_utils._custody.sealing import cms_parts
from ....module_utils._pki.keys import der
from ..._state.ledger import freeze_standing, records, stored_shares
from ..._state.vault.contract import Vault


@dataclass(frozen=True)
class ConfirmedArchives:
    """The archives of some keys that could be recovered from the vault.

    Attributes:
        frozen: The frozen keys by key ID, including those that a quorum has unfrozen for only some revisions.
        revisions: By key ID and digest of the sealed key, the revisions that a recovery would accept.
    """

    frozen: Mapping[str, freeze_standing.FrozenKey]
    revisions: Mapping[tuple[str, str | None], list[Record]] = field(repr=False)

    def is_confirmed(self, key_id: str, sealed_key: str | None) -> bool:
        """Return whether an archived key was found to be intact and recoverable.

        ``sealed_key`` is the digest of the encrypted private key in question. With None, the result is False.
        """
        return (key_id, sealed_key) in self.revisions


def read(
    vault: Vault,
    key_ids: Iterable[str],
    revisions_by_key: Mapping[str, Iterable[records.RevisionOrProblem]] | None = None,
) -> ConfirmedArchives:
    """Return the archives of these keys that could be recovered: they are intact, and their recovery is not blocked.

    Args:
        revisions_by_key: The result of ``records.read_revisions`` for these keys, if the caller already has it.
    """
    key_ids = list(key_ids)
    if revisions_by_key is None:
        revisions_by_key = records.read_revisions(vault, key_ids)
    frozen = freeze_standing.find_frozen(vault, key_ids, revisions_by_key)

    usable = []
    for key_id in key_ids:
        usable.extend(freeze_standing.list_usable(revisions_by_key[key_id], frozen.get(key_id)))

    confirmed: dict[tuple[str, str | None], list[Record]] = {}
    for revision in _list_confirmed(vault, usable):
        confirmed.setdefault((revision.key_id, revision.sealed_key), []).append(revision)
    return ConfirmedArchives(frozen, confirmed)


def _list_confirmed(vault: Vault, usable: Iterable[records.RevisionOrProblem]) -> list[Record]:
    """Return the valid archive records that could be recovered.

    Their recovery agents can form a quorum, and the encrypted key and its secret shares are intact in the vault.
    """
    candidates = [revision for revision in records.list_valid(usable) if revisions.can_reach_quorum(revision)]
    object_paths: list[str] = []
    for revision in candidates:
        object_paths.extend(records.list_object_paths(revision))

    try:
        objects = stored_shares.read(vault, object_paths[:1])  # alone, because a server refuses each path separately
        objects.update(stored_shares.read(vault, set(object_paths) - objects.keys()))
    except vault.tolerated_refusal:  # the archiver may not read ciphertext
        # A vault policy that keeps archivers from reading these objects also keeps everyone from changing them.
        return list(records.list_intact(vault, candidates))

    confirmed = []
    for revision in candidates:
        if _has_intact_objects(revision, objects) and _matches_recipients(revision, objects):
            confirmed.append(revision)
    return confirmed


def _has_intact_objects(revision: Record, objects: Mapping[str, bytes]) -> bool:
    """Return whether an archive record's encrypted key and secret shares are in ``objects`` and match their digests.

    ``objects`` has vault contents by path. A share with an outer layer of post-quantum encryption only has to exist.
    """
    for path in records.list_object_paths(revision):
        if path not in objects:
            return False
        digest = canonical.hash_bytes(objects[path])
        if not path.endswith(f"/{digest}") and not _has_post_quantum_layer(objects[path]):
            return False
    return True


def _has_post_quantum_layer(content: bytes) -> bool:
    """Return whether this is a share inside a post-quantum encryption layer, which only its agent can inspect."""
    # Imported here, because the post-quantum modules take about 30 ms to load, and most shares have no such layer.
    from ....module_utils._custody.sealing import post_quantum_layer_open

    return post_quantum_layer_open.has_layer(content)


def _matches_recipients(revision: Record, objects: Mapping[str, bytes]) -> bool:
    """Return whether an archive's encrypted key and secret shares have the CMS recipients that its record names.

    These are the recovery groups for the key, and the agents for the shares. ``objects`` has vault contents by path.
    """
    sealed_key = objects[paths.sealed_key(revision.sealed_key)]
    for group in revision.groups:
        if bytes.fromhex(group.kek_id) not in sealed_key:
            return False

    for agent in records.list_agents([revision]):
        share = objects[paths.share(agent.agent_id, agent.share)]
        if _encode_issuer_and_serial(agent.encryption_certificate) not in share and not _has_post_quantum_layer(share):
            return False
    return True


def _encode_issuer_and_serial(certificate: bytes) -> bytes:
    """Return the DER issuerAndSerialNumber (RFC 5652 section 10.2.4) that a CMS message to this certificate names."""
    issuer, serial, _public_key = cms_parts.read_certificate_parts(certificate)
    return der.write(der.SEQUENCE, issuer, serial)
