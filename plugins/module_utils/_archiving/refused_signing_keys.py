# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prove possession of keys that were refused as signing keys, for their entries in the signing register."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.examined_keys import open_task_tokens
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyUnreadable, TokenError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import signing_proof


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.ProveReply, None]:
    """Sign a proof of possession with each of the task's keys, and return the proofs by key ID."""
    request = task.read_relay(protocol.PROVE)
    reader = KeyReader()
    proofs: dict[str, str] = {}
    with open_task_tokens(task) as token_keys:
        for item, key_id in zip(task.params["keys"], request["key_ids"]):
            if reference.is_token(item["key"]):
                add_proof(proofs, key_id, partial(token_keys.load_for_signing, item))
            else:
                add_proof(proofs, key_id, partial(_load_private_key_file, reader, item["key"], item["passphrase"]))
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


def _load_private_key_file(reader: KeyReader, key: str, passphrase: str | None) -> object:
    _loaded, private_key = reader.load_validated(key, passphrase)
    return private_key
