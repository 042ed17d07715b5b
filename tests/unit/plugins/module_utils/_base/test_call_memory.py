# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A call remembers derived keys only for the same passphrase and salt, and only until it ends."""

import contextlib
import hashlib
import itertools
from unittest import mock

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import call_memory
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import WrongPassphrase
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pbes2, pkcs12_kdf


@pytest.fixture(name="derive")
def _derive():
    with mock.patch.object(hashlib, "pbkdf2_hmac", wraps=hashlib.pbkdf2_hmac) as derive:
        yield derive


def test_a_file_that_the_call_has_encrypted_needs_no_second_derivation(derive):
    with call_memory.use():
        encrypted = pbes2.encrypt(b"content", "right", 10)
        assert [pbes2.decrypt(encrypted, "right") for _ in range(2)] == [b"content"] * 2
    assert derive.call_count == 1


def test_another_passphrase_or_file_is_derived_anew(derive):
    first, second = pbes2.encrypt(b"first", "right", 10), pbes2.encrypt(b"second", "right", 10)
    derive.reset_mock()
    with call_memory.use():
        assert pbes2.decrypt(first, "right") == b"first"
        assert pbes2.decrypt(second, "right") == b"second"
        with contextlib.suppress(WrongPassphrase):  # one in 256 wrong passphrases yields valid padding
            assert pbes2.decrypt(first, "wrong") != b"first"
    assert derive.call_count == 3


def test_nothing_is_remembered_after_a_call_even_if_it_fails(derive):
    encrypted = pbes2.encrypt(b"content", "right", 10)
    derive.reset_mock()
    with contextlib.suppress(WrongPassphrase), call_memory.use():
        pbes2.decrypt(encrypted, "right")
        pbes2.decrypt(encrypted, None)

    pbes2.decrypt(encrypted, "right")
    pbes2.decrypt(encrypted, "right")
    assert derive.call_count == 3


def test_the_derivations_of_pkcs12_are_kept_apart():
    def derive_all():
        inputs = itertools.product(("a", "b"), (b"salt", b"other"), (1, 2), ("sha1", "sha256"))
        derivations = [pkcs12_kdf.Derivation(*values) for values in inputs]
        return [(derive(pkcs12_kdf.KEY, 24), derive(pkcs12_kdf.MAC, 24)) for derive in derivations]

    expected = derive_all()
    with call_memory.use():
        assert derive_all() == derive_all() == expected
