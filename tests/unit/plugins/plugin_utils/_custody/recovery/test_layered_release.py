# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent's release of shares with a post-quantum layer. The hosts' oldest cryptography has no ML-KEM."""

from __future__ import annotations

from dataclasses import replace

import pytest
from agents.memory_archive import archive, build_request, get_agent_keys

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.canonical import hash_bytes
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.release import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    post_quantum_keys,
    post_quantum_layer,
    post_quantum_layer_open,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.approval_statement import ReleasedShare


@pytest.fixture(scope="module")
def revision():
    return archive()


def test_a_share_with_a_layer_needs_the_post_quantum_key(revision):
    key = post_quantum_keys.generate("ml-kem-768")
    recipient = post_quantum_layer.read_recipient(post_quantum_keys.encode_public_key(key))
    shares = {digest: post_quantum_layer.add_layer(share, recipient) for digest, share in revision.shares.items()}
    keys = get_agent_keys("anna")
    with pytest.raises(errors.OptionError, match="post_quantum_key: is missing"):
        release.release_revision(revision.record, shares, keys, build_request(revision))

    keys = replace(keys, load_post_quantum_key=lambda: key)
    assert len(release.release_revision(revision.record, shares, keys, build_request(revision))) == 1


def test_released_shares_get_a_layer_if_the_request_has_a_key_for_it(revision):
    shares = [ReleasedShare("office", "0" * 64, b"share"), ReleasedShare("office", "0" * 64, b"share", b"session key")]
    assert release.add_post_quantum_layers(shares, build_request(revision)) == shares

    key = post_quantum_keys.generate("ml-kem-768")
    request = build_request(revision, post_quantum_key=post_quantum_keys.encode_public_key(key))
    of_file, of_token = release.add_post_quantum_layers(shares, request)
    assert (of_file.wrapped_key, of_file.wrapped_key_digest) == (b"", "")
    assert post_quantum_layer_open.remove_layer(of_file.message, key, of_file.message_digest) == b"share"
    assert of_token.wrapped_key_digest == hash_bytes(b"session key")
    assert (
        post_quantum_layer_open.remove_layer(of_token.wrapped_key, key, of_token.wrapped_key_digest) == b"session key"
    )
