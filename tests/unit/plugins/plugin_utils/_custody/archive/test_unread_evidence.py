# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operator's word for a key's usage counts only if the search for other evidence has no gaps."""

from __future__ import annotations

import os
from unittest import mock

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import key_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import evidence_gathering, ssh

REFUSAL = "vouched-key-with-unread-evidence"


@pytest.fixture
def host(scene):
    """A host with a key that another program has generated, and a signing key in another directory."""
    machine = scene.machine("mail1")
    (machine.folder / "app.key").write_bytes(
        ec.generate_private_key(ec.SECP256R1()).private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
        )
    )
    (machine.folder / "tls").mkdir()
    return machine


def damage_certificate(scene, host):
    path = host.folder / "tls" / "www.pem"
    path.write_text(scene.agents[0].option()["signing_certificate"][:300])
    return path


def archive(scene, host):
    keys = [{"key": str(host.folder / "app.key"), "usage": "key_agreement", "accept_declared_usage": True}]
    others = [{"key": str(host.folder / "tls" / "www.key")}]
    return host.run("key_archive", keys=keys, other_keys=others, key_owner="app", recovery_groups=scene.groups())


def test_a_vouched_key_is_refused_until_the_damaged_file_is_gone(scene, host):
    damaged = damage_certificate(scene, host)
    refused = archive(scene, host)
    assert refused["error_class"] == "EvidenceNotReadable"
    assert str(damaged) in refused["msg"] and f"id: {REFUSAL}" in refused["msg"]
    damaged.unlink()
    assert archive(scene, host)["changed"]


def test_the_refusal_can_be_accepted(scene, host):
    damage_certificate(scene, host)
    with messages.collect([{"id": REFUSAL, "place": str(host.folder / "app.key"), "key_id": ""}]):
        assert archive(scene, host)["changed"]


def test_an_archived_key_is_not_refused_later(scene, host):
    archive(scene, host)
    damage_certificate(scene, host)
    assert archive(scene, host)["results"][0]["state"] == "archived"


@pytest.mark.parametrize(("user_id", "gaps"), [(0, ("unreadable",)), (1000, ())])
def test_an_unreadable_ssh_file_is_a_gap_only_for_root(host, user_id, gaps):
    path = str(host.folder / "app.key")
    subject = evidence_gathering.KeyToExamine(key_files.read_facts(path, None), path)
    with (
        mock.patch.object(ssh, "collect", return_value=ssh.SshKeys(not_looked_at=("unreadable",))),
        mock.patch.object(os, "geteuid", return_value=user_id),
    ):
        gathered = evidence_gathering.gather([subject], str(host.folder / "state"))
    assert (gathered.not_looked_at, gathered.gaps) == (("unreadable",), gaps)
