# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Seal keys to the recovery groups for key_archive. Only ciphertext and public facts leave the host.

Only a task with new keys loads this file, because loading the libraries takes longer than inspecting the keys.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.examined_keys import (
    examine_keys,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.store import OpenStores, SealingJob
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import possession
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.challenge import Challenge
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.seal_key import seal
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup, SealedKey


def run(task: HostTask[protocol.Options], stores: OpenStores) -> FlowResult[protocol.SealReply, None]:
    """Recheck and seal each key for which the controller sent a proof-of-possession challenge."""
    groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    request = task.read_relay(protocol.SEAL)
    challenges = request["challenges"]
    examined, _warnings = examine_keys(task, stores, opened_before=request.get("opened", ()))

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
        job = SealingJob(key.item, key_id, str(key.usage), key_owner, groups, challenges[key_id])
        sealed[key_id] = stores.get(key.item).seal(job)
    return FlowResult(False, [], relay=protocol.SealReply(sealed=sealed))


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
    return encode_sealed_key(seal(key, usage, key_owner, groups), answer)


def encode_sealed_key(key: SealedKey, answer: str) -> protocol.RelayedKey:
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
