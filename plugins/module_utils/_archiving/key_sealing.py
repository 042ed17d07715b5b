# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Seal keys to the recovery groups, for key_archive: what leaves the host is ciphertext and public facts.

Only a task with new keys loads this file: the libraries that seal cost a host more than looking at its keys.
"""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.examined_keys import (
    Examined,
    examine,
    open_tokens,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import possession, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.challenge import Challenge
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.seal_key import seal
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup, SealedKey

#: A key's owner, and the groups that can recover it.
_Owned = tuple[str, tuple[RecoveryGroup, ...]]


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.SealReply, None]:
    """Seal the keys for which the controller sent a possession challenge."""
    with open_tokens(task) as on_tokens:
        return FlowResult(False, [], relay=protocol.SealReply(sealed=_seal_keys(task, on_tokens)))


def _seal_keys(task: HostTask[protocol.Options], on_tokens: Any) -> dict[str, protocol.RelayedKey]:
    groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    request = task.read_relay(protocol.SEAL)
    challenges = request["challenges"]
    files = KeyReader()
    examined, _warnings = examine(task, files, on_tokens, opened_before=request.get("opened", ()))
    wanted = {
        key.evidence.facts.key_id: key for key in examined if key.evidence and key.evidence.facts.key_id in challenges
    }
    if set(wanted) != set(challenges):
        raise StateError("a key was replaced while it was being archived: run again")
    sealed = {}
    for key_id, key in wanted.items():
        if key.refusal:  # judged again, because the evidence may have changed since the first step
            raise key.refusal
        owned = (task.params["key_owner"], groups)
        if reference.is_token(key.item["key"]):
            sealed[key_id] = _encode(*on_tokens.seal(key.item, str(key.usage), owned, challenges[key_id]))
        else:
            sealed[key_id] = _seal_file(key, files, owned, challenges[key_id])
    return sealed


def _seal_file(examined: Examined, files: KeyReader, owned: _Owned, challenge: Challenge) -> protocol.RelayedKey:
    item = examined.item
    evidence = examined.evidence
    key, private_key = files.load_sound(item["key"], item["passphrase"])
    if evidence is None or key.facts.key_id != evidence.facts.key_id:
        raise StateError(f"{item['key']} was replaced while it was being archived: run again")
    return seal_loaded(key, private_key, str(examined.usage), owned, challenge)


def seal_loaded(
    key: PrivateKey, private_key: object, usage: str, owned: _Owned, challenge: Challenge
) -> protocol.RelayedKey:
    """An item of ``sealed``, for an eligible key that was fully checked; ``owned`` is its owner and the groups."""
    answer = possession.answer_challenge(private_key, key.facts.key_id, challenge)
    return _encode(seal(key, usage, *owned), answer)


def _encode(key: SealedKey, answer: str) -> protocol.RelayedKey:
    groups: list[protocol.RelayedGroup] = [
        {
            "kek_id": group.kek_id,
            "shares": [
                {"share_digest": share.share_digest, "message": canonical.encode(share.message)}
                for share in group.shares
            ],
        }
        for group in key.groups
    ]
    return {
        "key_id": key.key_id,
        "usage": key.usage,
        "digest": key.digest,
        "message": canonical.encode(key.message),
        "groups": groups,
        "possession": answer,
        "wrapping": key.wrapping,
    }
