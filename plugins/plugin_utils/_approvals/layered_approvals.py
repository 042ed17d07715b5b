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
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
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
    sound = [revision for series in revisions.values() for revision in series if isinstance(revision, Record)]
    if not stored_shares.has_layers(vault, {path for revision in sound for path in records.parts_of(revision)}):
        return None, []
    # Not at the top: many archives have no layers.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

    try:
        key = post_quantum_keys.make("ml-kem-1024")
    except MissingLibrary as error:
        return None, [
            "the agents will release their shares without the post-quantum layer that protects them in the vault: "
            f"{error}"
        ]
    private = canonical.encode(post_quantum_keys.dump(key))
    public = canonical.encode(post_quantum_keys.encode_public_key(key))
    return PostQuantumKeyPair(private=private, public=public), []


def has_layers(keys: Mapping[str, RelayedKey]) -> bool:
    """Whether an approval of one of these keys has the layer."""
    return any(any(_list_layered(about["approvals"])) for about in keys.values())


def take_off(keys: Mapping[str, RelayedKey], sealed: bytes, secret: bytes) -> dict[str, RelayedKey]:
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

    private_key = post_quantum_keys.load(AESGCM(secret).decrypt(sealed[:12], sealed[12:], None))
    inner: dict[str, dict[str, str]] = {key_id: {} for key_id in keys}
    for key_id, about in keys.items():
        for digest, message in _list_layered(about["approvals"]):
            with contextlib.suppress(OpenError):  # the host names the agent whose approval does not count
                inner[key_id][digest] = canonical.encode(
                    post_quantum_layer_open.remove_layer(message, private_key, digest)
                )
    return {key_id: {**about, "inner": inner[key_id]} for key_id, about in keys.items()}


def _list_layered(approvals: Mapping[str, Iterable[str]]) -> Iterator[tuple[str, bytes]]:
    """Digest and layered message of everything that these approvals release with a layer; nothing is verified."""
    for envelopes in approvals.values():
        for approval in Approval.list_unverified(map(canonical.decode, envelopes)):
            for share in approval.shares:
                if share.message_digest:
                    yield share.message_digest, share.message
                if share.wrapped_key_digest:
                    yield share.wrapped_key_digest, share.wrapped_key
