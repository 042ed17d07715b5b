# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Seal keys to the recovery groups for key_archive. Only ciphertext and public facts leave the host.

Only a task with new keys loads this file, because loading the libraries takes longer than inspecting the keys.
"""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.examined_keys import (
    ExaminedKey,
    examine_keys,
    open_task_tokens,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations, canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import possession, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.challenge import Challenge
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.seal_key import seal
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup, SealedKey


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.SealReply, None]:
    """Encrypt for the archive each key for which the controller sent a proof-of-possession challenge."""
    with open_task_tokens(task) as token_keys:
        sealed = _seal_keys(task, token_keys)
    return FlowResult(False, [], relay=protocol.SealReply(sealed=sealed))


def _seal_keys(task: HostTask[protocol.Options], token_keys: Any) -> dict[str, protocol.RelayedKey]:
    """Recheck that the requested keys may be archived, and return them encrypted for the archive, by key ID."""
    groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    request = task.read_relay(protocol.SEAL)
    challenges = request["challenges"]
    reader = KeyReader()
    examined, _warnings = examine_keys(task, reader, token_keys, opened_before=request.get("opened", ()))

    requested = {}
    for key in examined:
        if key.evidence and key.evidence.facts.key_id in challenges:
            requested[key.evidence.facts.key_id] = key
    if set(requested) != set(challenges):
        raise StateError("a key was replaced while it was being archived: run again")

    sealed = {}
    for key_id, key in requested.items():
        if key.refusal:  # the evidence may have changed since the first step
            raise key.refusal
        key_owner = key.item["key_owner"] or task.params["key_owner"]
        if reference.is_token(key.item["key"]):
            sealed_key, answer = token_keys.seal(key.item, str(key.usage), key_owner, groups, challenges[key_id])
            sealed[key_id] = _encode_sealed_key(sealed_key, answer)
        else:
            sealed[key_id] = _seal_key_file(key, reader, key_owner, groups, challenges[key_id])
    return sealed


def _seal_key_file(
    examined: ExaminedKey, reader: KeyReader, key_owner: str, groups: tuple[RecoveryGroup, ...], challenge: Challenge
) -> protocol.RelayedKey:
    """Load and validate a key file, check that its key is unchanged, and encrypt the key for the archive."""
    item = examined.item
    evidence = examined.evidence
    key, private_key = reader.load_validated(age_locations.get_reference(item), item["passphrase"])
    if evidence is None or key.facts.key_id != evidence.facts.key_id:
        raise StateError(f"{item['key']} was replaced while it was being archived: run again")
    return seal_loaded_key(key, private_key, str(examined.usage), key_owner, groups, challenge)


def seal_loaded_key(
    key: PrivateKey,
    private_key: object,
    usage: str,
    key_owner: str,
    groups: tuple[RecoveryGroup, ...],
    challenge: Challenge,
) -> protocol.RelayedKey:
    """Answer the proof-of-possession challenge, and encrypt a validated, archivable key to the recovery groups."""
    answer = possession.answer_challenge(private_key, key.facts.key_id, challenge)
    return _encode_sealed_key(seal(key, usage, key_owner, groups), answer)


def _encode_sealed_key(key: SealedKey, answer: str) -> protocol.RelayedKey:
    """Encode an encrypted key, its secret shares and its proof of possession (``answer``) for the controller."""
    groups: list[protocol.RelayedGroup] = []
    for group in key.groups:
        shares: list[protocol.RelayedShare] = []
        for share in group.shares:
            shares.append({"share_digest": share.share_digest, "message": canonical.encode_base64(share.message)})
        groups.append({"kek_id": group.kek_id, "shares": shares})

    return {
        "key_id": key.key_id,
        "usage": key.usage,
        "digest": key.digest,
        "message": canonical.encode_base64(key.message),
        "groups": groups,
        "possession": answer,
        "wrapping": key.wrapping,
    }
