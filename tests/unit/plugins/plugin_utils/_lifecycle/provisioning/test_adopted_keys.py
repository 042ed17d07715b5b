# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provisioning keeps another program's key file if the rules for archiving accept the key."""

from __future__ import annotations

from unittest import mock

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.archiving import adopted_keys


@pytest.fixture
def host(scene):
    return scene.machine("mail1")


@pytest.fixture
def provision(scene, host):
    def run(**options):
        item = {"key": str(host.folder / "mail.key"), "usage": "key_agreement", "algorithm": "ec-p256", **options}
        return host.run("provision", keys=[item], key_owner=host.name, recovery_groups=scene.groups())

    return run


def write_unmarked_key(path):
    key = ec.generate_private_key(ec.SECP256R1())
    content = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path.touch(mode=0o600)
    path.write_bytes(content)
    return content


def test_a_key_that_may_be_archived_is_kept(host, provision):
    content = write_unmarked_key(host.folder / "mail.key")
    result = provision(accept_declared_usage=True)
    assert not result.get("failed")
    assert (host.folder / "mail.key").read_bytes() == content


def test_a_key_that_this_collection_has_generated_needs_no_evidence(provision):
    with mock.patch.object(adopted_keys, "find_refusal", wraps=adopted_keys.find_refusal) as find_refusal:
        results = [provision(), provision()]
    assert [result["changed"] for result in results] == [True, False]
    find_refusal.assert_not_called()
