# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prove possession of keys that were refused as signing keys, for their entries in the signing register."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ..._base.errors import KeyUnreadable, TokenError
from ..._base.formats import canonical
from ..._base.host_task import FlowResult, HostTask
from ..._pki.statements import signing_proof
from ..._protocol import key_archive as protocol
from .store import OpenStores


def run(task: HostTask[protocol.Options], stores: OpenStores) -> FlowResult[protocol.ProveReply, None]:
    """Sign a proof of possession with each of the task's keys, and return the proofs by key ID."""
    request = task.read_relay(protocol.PROVE)
    proofs: dict[str, str] = {}
    for item, key_id in zip(task.params["keys"], request["key_ids"]):
        add_proof(proofs, key_id, partial(stores.get(item).load_unsealable_key, item))
    return FlowResult(False, [], relay=protocol.ProveReply(proofs=proofs))


def add_proof(proofs: dict[str, str], key_id: str, load: Callable[[], object]) -> None:
    """Sign a proof of possession with the key from ``load`` into ``proofs``, unless it is damaged or cannot sign."""
    try:
        private_key = load()
        if private_key is None:
            return
        proof = signing_proof.prove(private_key, key_id)
    except (KeyUnreadable, TokenError):
        return  # the controller warns of each key without a proof
    if proof is not None:
        proofs[key_id] = canonical.encode_base64(proof)
