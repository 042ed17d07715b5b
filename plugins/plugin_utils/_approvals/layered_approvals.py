# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The post-quantum layer of approvals: agents put it on, the controller takes it off, so hosts need not know ML-KEM.

For a request whose keys have the layer in the vault, the controller makes an ML-KEM key. Its public half is in the
signed request, and its private half on the owner's host. When the keys come back, the controller gets it from there,
takes the layers off, and relays what is inside beside the signed approvals. Inside is ciphertext to the host's own
one-time key, and the host compares its digest with what the agent has signed.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import MissingLibrary, OpenError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import RelayedKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.recovery_request import PostQuantumKeyPair
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.approval_statement import Approval
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import Walked
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def make_key(vault: Vault, revisions: Walked) -> tuple[PostQuantumKeyPair | None, list[str]]:
    """A new ML-KEM key for a request, private and public half, and warnings; None where no share has the layer.

    Nor is there a key where this machine's library knows none. Then approvals have no layer, and the audit counts that.
    """
    object_paths: set[str] = set()
    for series in revisions.values():
        for revision in records.list_valid(series):
            object_paths.update(records.parts_of(revision))
    if not stored_shares.has_layers(vault, object_paths):
        return None, []

    # Not at the top: many archives have no layers.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

    try:
        key = post_quantum_keys.make("ml-kem-1024")
    except MissingLibrary as error:
        warning = (
            "the agents will release their shares without the post-quantum layer that protects them in the vault: "
            f"{error}"
        )
        return None, [warning]
    private = canonical.encode(post_quantum_keys.dump(key))
    public = canonical.encode(post_quantum_keys.encode_public_key(key))
    return PostQuantumKeyPair(private=private, public=public), []


def has_layers(keys: Mapping[str, RelayedKey]) -> bool:
    """Whether an approval of one of these keys has the layer."""
    for relayed in keys.values():
        layers = _list_layered(relayed["approvals"])
        if any(layers):
            return True
    return False


def take_off(keys: Mapping[str, RelayedKey], encrypted_key: bytes, secret: bytes) -> dict[str, RelayedKey]:
    """What the vault has about the keys, with what is inside the layers of their approvals in ``inner``, by digest.

    Args:
        sealed: the request's ML-KEM key, which the host has encrypted with ``secret``.

    Raises:
        MissingLibrary: this machine's library does not know ML-KEM.
    """
    # Not at the top: many archives have no layers.
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import (
        post_quantum_keys,
        post_quantum_layer_open,
    )

    nonce = encrypted_key[:12]
    ciphertext = encrypted_key[12:]
    private_key = post_quantum_keys.load(AESGCM(secret).decrypt(nonce, ciphertext, None))

    decrypted_keys: dict[str, RelayedKey] = {}
    for key_id, relayed in keys.items():
        contents = {}
        for digest, message in _list_layered(relayed["approvals"]):
            with contextlib.suppress(OpenError):  # the host reports the agent whose approval does not count
                content = post_quantum_layer_open.remove_layer(message, private_key, digest)
                contents[digest] = canonical.encode(content)
        decrypted_keys[key_id] = {**relayed, "inner": contents}
    return decrypted_keys


def _list_layered(approvals: Mapping[str, Iterable[str]]) -> Iterator[tuple[str, bytes]]:
    """Digest and layered message of everything that these approvals release with a layer; nothing is verified."""
    for encoded_envelopes in approvals.values():
        envelopes = (canonical.decode(text) for text in encoded_envelopes)
        for approval in Approval.list_unverified(envelopes):
            for share in approval.shares:
                if share.message_digest:
                    yield share.message_digest, share.message
                if share.wrapped_key_digest:
                    yield share.wrapped_key_digest, share.wrapped_key
