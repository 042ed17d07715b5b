# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn the keys that a host has sealed into the vault objects, records and receipts of new archives."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from ....module_utils._base.errors import DigestMismatch, RecordMismatch
from ....module_utils._base.formats import canonical, paths, record, times
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.model import KeyFacts
from ....module_utils._custody.release import revisions
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup, SealedGroup, SealedKey, SealedShare
from ....module_utils._lifecycle.archiving.keys_to_archive import is_only_a_copy
from ....module_utils._pki.keys import possession
from ....module_utils._pki.statements.codec import Head
from ....module_utils._protocol.key_archive import FactsRow, KeyItem, RelayedKey, RelayedReceipt
from ..._state.ledger import location_notes
from ..._state.ledger.signing_register import SigningKey
from .archive_decisions import ArchiveDecision


def read_sealed_keys(
    relayed: Mapping[str, RelayedKey],
    expected_answers: Mapping[str, str],
    owners: Mapping[str, str],
    groups: tuple[RecoveryGroup, ...],
) -> dict[str, SealedKey]:
    """Check the host's proofs of possession, and decode the keys that it has encrypted for the archive.

    All mappings are by key ID.

    Args:
        relayed: The encrypted keys, secret shares and challenge answers that the host sent.
        expected_answers: The correct answers to the proof-of-possession challenges.
    """
    if set(relayed) != set(expected_answers):
        raise RecordMismatch("the host did not seal the requested keys; run again")
    for key_id, key in relayed.items():
        possession.check_answer(expected_answers[key_id], key["possession"])
    return {key_id: _read_sealed_key(key, owners[key_id], groups) for key_id, key in relayed.items()}


def _read_sealed_key(relayed: RelayedKey, key_owner: str, groups: tuple[RecoveryGroup, ...]) -> SealedKey:
    """Decode a key that the host encrypted for the archive, and check its digest and that each agent has a share."""
    message = canonical.decode_base64(relayed["message"])
    if canonical.hash_bytes(message) != relayed["digest"] or len(relayed["groups"]) != len(groups):
        raise DigestMismatch("a sealed key does not match its digest or its recovery groups, so it is not stored")

    sealed_groups = []
    for group, relayed_group in zip(groups, relayed["groups"]):
        if len(relayed_group["shares"]) != len(group.agents):
            raise DigestMismatch("a sealed key does not have a share for every agent, so it is not stored")
        shares = []
        for agent, share in zip(group.agents, relayed_group["shares"]):
            shares.append(SealedShare(agent, share["share_digest"], canonical.decode_base64(share["message"])))
        sealed_groups.append(SealedGroup(group.name, group.threshold, relayed_group["kek_id"], tuple(shares)))

    return SealedKey(
        key_id=relayed["key_id"],
        key_owner=key_owner,
        usage=relayed["usage"],
        digest=relayed["digest"],
        groups=tuple(sealed_groups),
        message=message,
        wrapping=relayed["wrapping"],
    )


def build_records(
    host: str, items: list[KeyItem], decisions: list[ArchiveDecision], sealed: Mapping[str, SealedKey]
) -> list[Record]:
    """Return an archive record for each key that the host has just encrypted for the archive (``sealed``, by key ID).

    ``items`` (of the option ``keys``) and ``decisions`` describe the same keys, in the same order.
    """
    new_records = []
    for item, decision in zip(items, decisions):
        new_record = build_record(
            sealed[decision.key_id],
            _decode_key_facts(decision),
            host=host,
            place=_choose_recorded_location(item, decision.row),
            certificates=decision.certificates,
        )
        new_records.append(new_record)
    return new_records


def build_revision_with_certificates(item: KeyItem, decision: ArchiveDecision) -> Record:
    """Return a new revision of a key's archive record, with the key's current certificates and location.

    Raises:
        FormatError: The record would be invalid.
    """
    if decision.revision is None:
        raise AssertionError("only a key with an archive comes here")
    new_record = replace(
        decision.revision,
        place=_choose_recorded_location(item, decision.row),
        created=times.format_time(times.now()),
        certificates=tuple(sorted(set(decision.certificates), key=canonical.hash_bytes)),
    )
    return _validate_record(new_record)


def _choose_recorded_location(item: KeyItem, row: FactsRow) -> str:
    """Return a record's ``place``. That of an age identity states its format, and whether it is the one in use."""
    return item["place"] or KeyLocation.of_item({"key": row["key"], "format": item.get("format")}).text


def get_location(row: FactsRow) -> str:
    """Return the location at which an existing key is expected once it is archived."""
    location = KeyLocation.of_item({"key": row["key"], "format": row["container"]})  # a format names its container
    return location.locate_key(str(row["key_id"]))


def _validate_record(new_record: Record) -> Record:
    """Encode, parse and validate a new archive record as a reader would, and return the parsed record."""
    parsed = record.parse(record.dump(new_record))
    revisions.check(parsed)
    return parsed


def _decode_key_facts(decision: ArchiveDecision) -> KeyFacts:
    """Return the ID, algorithm, DER public key, usage and storage format that a host reported for a key to archive."""
    facts = decision.facts
    public_key = canonical.decode_base64(facts["public_key"])
    return KeyFacts(facts["key_id"], facts["algorithm"], public_key, decision.row["usage"], facts["container"])


def can_be_lost(row: FactsRow) -> bool:
    """Return whether a key must stay at its location. A keystore may be only a copy, and a disk key has no file."""
    if is_only_a_copy(row["container"]):
        return row.get("is_home", False)
    return row["container"] != "luks"


def build_receipt(revision: Record, head: Head, row: FactsRow) -> RelayedReceipt:
    """Return the receipt that a host keeps as evidence that its key was archived.

    Args:
        revision: The key's archive record.
        head: The number and digest of the latest event in the vault's log.
        row: The host's report on the key.
    """
    location = location_notes.normalize(get_location(row)) if can_be_lost(row) else ""
    return {
        "key_id": revision.key_id,
        "usage": revision.usage,
        "sealed_key": revision.sealed_key,
        "log_number": head.number,
        "log_digest": head.digest,
        "place": location,
    }


def build_signing_entry(host: str, refused: ArchiveDecision, proof: str) -> SigningKey:
    """Return the entry in the vault's list of signing keys for a key that may not be archived because it signs.

    ``proof`` is the key's proof of possession in base64.
    """
    return SigningKey(
        key_id=refused.key_id,
        usage=str(refused.row["signing_usage"]),
        algorithm=refused.facts["algorithm"],
        host=host,
        place=refused.row["key"],
        created=times.format_time(times.now()),
        public_key=canonical.decode_base64(refused.facts["public_key"]),
        proof=canonical.decode_base64(proof),
    )


def build_record(
    sealed: SealedKey,
    facts: KeyFacts,
    *,
    host: str,
    place: str,
    certificates: Iterable[bytes] = (),
    created: str | None = None,
) -> Record:
    """Return the archive record of a key that was just encrypted for the archive.

    ``records.add_many`` assigns its revision number.

    Args:
        facts: The key's ID, algorithm and public key.
        host: The inventory name of the key's host.
        place: The key's path or PKCS#11 URI on that host.
        certificates: All known DER certificates of the key.
        created: The timestamp, as ``times.format_time`` formats it. The default is the current time.

    Raises:
        RecordMismatch: ``sealed`` and ``facts`` are not about the same key.
        FormatError: The record would be invalid.
    """
    if sealed.key_id != facts.key_id or canonical.hash_bytes(sealed.message) != sealed.digest:
        raise RecordMismatch("the sealed key does not belong to the key that was examined")
    new_record = Record(
        key_id=facts.key_id,
        number=1,
        key_owner=sealed.key_owner,
        usage=sealed.usage,
        algorithm=facts.algorithm,
        public_key=facts.public_key,
        host=host,
        place=place,
        created=created or times.format_time(times.now()),
        sealed_key=sealed.digest,
        certificates=tuple(sorted(set(certificates), key=canonical.hash_bytes)),
        groups=tuple(_build_recorded_group(group, bool(sealed.wrapping)) for group in sealed.groups),
        wrapping=sealed.wrapping,
    )
    return _validate_record(new_record)


def build_vault_objects(sealed: SealedKey) -> dict[str, bytes]:
    """Return an encrypted key and its secret shares by vault path. Store them before the key's archive record."""
    objects = {paths.sealed_key(sealed.digest): sealed.message}
    for group in sealed.groups:
        for share in group.shares:
            path = paths.share(share.agent.agent_id, canonical.hash_bytes(share.message))
            objects[path] = share.message
    return objects


def _build_recorded_group(group: SealedGroup, from_token: bool) -> RecordedGroup:
    """Describe a recovery group, its agents and the digests of their secret shares for the archive record.

    The agents' key-wrapping certificates are included only if the archived key comes from a token.
    """
    agents = []
    for share in group.shares:
        agent = RecordedAgent(
            name=share.agent.name,
            agent_id=share.agent.agent_id,
            encryption_certificate=share.agent.encryption_certificate,
            signing_certificate=share.agent.signing_certificate,
            share_digest=share.share_digest,
            share=canonical.hash_bytes(share.message),
            wrapping_certificate=share.agent.wrapping_certificate if from_token else b"",
        )
        agents.append(agent)
    return RecordedGroup(group.name, group.threshold, group.kek_id, tuple(agents))
