# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handle the post-quantum layer of approvals. Agents add it and the controller removes it, so hosts need no ML-KEM.

If a requested key's shares have the layer in the vault, the controller generates an ML-KEM key for the recovery
request. The public key is in the signed request, and the private key is kept on the owner's host. During the recovery,
the controller fetches the private key, removes the layers, and relays their content with the signed approvals. That
content is still encrypted to the host's own ephemeral key, and the host compares its digest with the one that the agent
signed.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping

from ....module_utils._base import messages
from ....module_utils._base.errors import MissingLibrary, OpenError
from ....module_utils._base.formats import canonical
from ....module_utils._base.messages import Message
from ....module_utils._custody.sealing import layer_requirement
from ....module_utils._pki.statements.approval_statement import Approval
from ....module_utils._protocol.approvals import RelayedKey
from ....module_utils._protocol.recovery_request import PostQuantumKeyPair
from ..._state.ledger import records, stored_shares
from ..._state.ledger.records import RevisionsByKey
from ..._state.vault.contract import Vault


def generate_request_key(vault: Vault, revisions: RevisionsByKey) -> PostQuantumKeyPair | None:
    """Generate an ML-KEM key pair to which agents encrypt their approvals of a recovery request, if one is needed.

    It is needed for an ML-KEM key, and if a share of the requested keys is stored with the post-quantum layer.

    Returns:
        The key pair or None. If this machine's cryptography lacks ML-KEM, there is a warning and no key.
        The approvals then have no post-quantum encryption, which the audit reports.

    Raises:
        PostQuantumLayerRefused: The library lacks ML-KEM, and an ML-KEM key is requested.
    """
    object_paths: set[str] = set()
    is_required = False
    for series in revisions.values():
        for revision in records.list_valid(series):
            object_paths.update(records.list_object_paths(revision))
            is_required |= layer_requirement.applies_to(revision)
    if is_required:
        layer_requirement.check_library()
    elif not stored_shares.has_layers(vault, object_paths):
        return None

    # Imported here, because the post-quantum modules take about 30 ms to load and many archives have no layers.
    from ....module_utils._custody.sealing import post_quantum_keys

    try:
        key = post_quantum_keys.generate("ml-kem-1024")
    except MissingLibrary as error:
        cause = (
            "the agents will release their shares without the post-quantum layer that protects them in the vault: "
            f"{error.cause}"
        )
        messages.report(Message("request-without-layer", cause, error.remedy))
        return None
    private = canonical.encode_base64(post_quantum_keys.dump(key))
    public = canonical.encode_base64(post_quantum_keys.encode_public_key(key))
    return PostQuantumKeyPair(private=private, public=public)


def has_layers(keys: Mapping[str, RelayedKey]) -> bool:
    """Return whether any agent's approval to recover one of these keys has an outer layer of ML-KEM encryption."""
    for relayed in keys.values():
        layers = _list_layers(relayed["approvals"])
        if any(layers):
            return True
    return False


def decrypt_layers(keys: Mapping[str, RelayedKey], encrypted_key: bytes, secret: bytes) -> dict[str, RelayedKey]:
    """Remove the outer ML-KEM encryption from the secret shares that recovery agents released to recover these keys.

    Each key's data is returned with the decrypted contents added as ``inner``. They are still encrypted to the host.

    Args:
        encrypted_key: The recovery request's ML-KEM private key, which the host has encrypted with ``secret``.

    Raises:
        MissingLibrary: This machine's cryptography does not support ML-KEM.
    """
    # Imported here, because the post-quantum modules take about 30 ms to load and many archives have no layers.
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM

    from ....module_utils._custody.sealing import post_quantum_keys, post_quantum_layer_open

    nonce = encrypted_key[:12]
    ciphertext = encrypted_key[12:]
    private_key = post_quantum_keys.load(AESGCM(secret).decrypt(nonce, ciphertext, None))

    decrypted_keys: dict[str, RelayedKey] = {}
    for key_id, relayed in keys.items():
        contents = {}
        for digest, message in _list_layers(relayed["approvals"]):
            with contextlib.suppress(OpenError):  # the host reports the agent whose approval does not count
                content = post_quantum_layer_open.remove_layer(message, private_key, digest)
                contents[digest] = canonical.encode_base64(content)
        decrypted_keys[key_id] = {**relayed, "inner": contents}
    return decrypted_keys


def _list_layers(approvals: Mapping[str, Iterable[str]]) -> Iterator[tuple[str, bytes]]:
    """Yield the content digest and the ciphertext of each ML-KEM-encrypted part of these recovery approvals.

    ``approvals`` has the signed approvals in base64, by agent ID. Their signatures are not verified.
    """
    for encoded_envelopes in approvals.values():
        envelopes = (canonical.decode_base64(text) for text in encoded_envelopes)
        for approval in Approval.iter_unverified(envelopes):
            for share in approval.shares:
                if share.message_digest:
                    yield share.message_digest, share.message
                if share.wrapped_key_digest:
                    yield share.wrapped_key_digest, share.wrapped_key
