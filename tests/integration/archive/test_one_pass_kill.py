# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""kill -9 after each durable effect of the one pass: nothing is certified unarchived, and the next run finishes."""

from __future__ import annotations

import itertools
import json
import shutil
from functools import partial

import pytest
from faults.killing import die_after, run_in_child
from faults.outside import inspect_vault, key_id
from issuers.authorities import authority, verify_with_openssl
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.draft_files import Draft
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

pytestmark = pytest.mark.full


EFFECTS = ((SqliteVault, "_create"), (Draft, "link"), (Draft, "rename"), (safe_files, "remove"))


def provision(scene, host, ca):
    keys = [
        {
            "key": f"{host.folder}/{name}.key",
            "usage": usage,
            "algorithm": "ec-p256",
            "request": {"path": f"{host.folder}/{name}.csr", "subject": f"CN={name}"},
        }
        for name, usage in (("mail", "key_agreement"), ("login", "authentication"))
    ]
    issuer = {"authority": {"key": str(ca.key), "certificate": str(ca.certificate), "days": 20}}
    return host.run("provision", keys=keys, issuer=issuer, key_owner=host.name, recovery_groups=scene.groups())


def read_records(host, name):
    """The revisions of a key; the vault is checked on the way."""
    prefix = f"records/{key_id(host.folder / name)}/"
    return [
        json.loads(text) for path, text in inspect_vault(host.vault_path).objects.items() if path.startswith(prefix)
    ]


def test_a_kill_after_each_effect(tmp_path):
    agents, ca = story.create_scene(tmp_path).agents, authority(tmp_path / "ca")
    for number in itertools.count(1):
        (tmp_path / str(number)).mkdir()
        scene = story.Scene(tmp_path / str(number), agents)
        host = scene.machine("web")
        killed = run_in_child(partial(die_after, number, partial(provision, scene, host, ca), EFFECTS))[0]
        kept = {path: path.read_bytes() for path in host.folder.glob("*.key")}
        if list((ca.folder / "ca-records").glob("*/issued/*")):
            assert read_records(host, "mail.key")
        if (host.folder / "mail.csr").exists() or (host.folder / "mail.pem").exists():
            assert read_records(host, "mail.key") and list(host.folder.glob("state/receipts/*.json"))

        provision(scene, host, ca)
        assert {path: path.read_bytes() for path in kept} == kept
        for name in ("mail", "login"):
            assert "OK" in verify_with_openssl(ca.certificate, (host.folder / f"{name}.pem").read_text())
        assert any(record["certificates"] for record in read_records(host, "mail.key"))
        assert not read_records(host, "login.key") and not provision(scene, host, ca)["changed"]
        shutil.rmtree(ca.folder / "ca-records")
        if not killed:
            break
    assert number > 15
