# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Seal keys to the recovery groups for key_archive. Only ciphertext and public facts leave the host.

Only a task with new keys loads this file, because loading the libraries takes longer than inspecting the keys.
"""

from __future__ import annotations

from ..._base.errors import NotWrappable, StateError
from ..._base.formats import times
from ..._base.host_task import FlowResult, HostTask
from ..._base.model import PrivateKey
from ..._custody.sealing.groups import parse_groups
from ..._custody.sealing.seal_key import encode_sealed_key, seal
from ..._custody.sealing.sealed_keys import RecoveryGroup
from ..._pki.keys import possession
from ..._protocol import key_archive as protocol
from ..._protocol.challenge import Challenge
from .examined_keys import examine_keys
from .store import OpenStores, SealingJob


def run(task: HostTask[protocol.Options], stores: OpenStores) -> FlowResult[protocol.SealReply, None]:
    """Recheck and seal each key for which the controller sent a proof-of-possession challenge."""
    groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    request = task.read_relay(protocol.SEAL)
    challenges = request["challenges"]
    examined, _unexamined = examine_keys(
        task, stores, opened_before=request.get("opened", ()), generated_ids=request.get("generated", ())
    )

    requested = {}
    for key in examined:
        if key.evidence and key.evidence.facts.key_id in challenges:
            requested[key.evidence.facts.key_id] = key
    if set(requested) != set(challenges):
        raise StateError("a key was replaced while it was being archived: run again")

    answers_only = request.get("answers_only", False)
    reply = protocol.SealReply(sealed={})
    for key_id, key in requested.items():
        is_harmless = answers_only and isinstance(key.refusal, NotWrappable)
        if key.refusal and not is_harmless:  # the evidence may have changed since the first step
            raise key.refusal
        key_owner = key.item["key_owner"] or task.params["key_owner"]
        job = SealingJob(key.item, key_id, str(key.usage), key_owner, groups, challenges[key_id])
        if answers_only:
            reply.setdefault("answers", {})[key_id] = stores.get(key.item).prove_possession(job)
        else:
            reply["sealed"][key_id] = stores.get(key.item).seal(job)
    return FlowResult(False, [], relay=reply)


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
