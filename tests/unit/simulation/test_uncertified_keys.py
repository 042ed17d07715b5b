# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key file without a certificate and without an archive is lost if it vanishes, and all reports agree on that."""

from __future__ import annotations

import re
from pathlib import Path
from unittest import mock

import pytest
from cryptography.hazmat.primitives import serialization
from simulation import pki
from simulation.applications import Application

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import generation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import token_users


@pytest.fixture
def app(simulation) -> Application:
    application = Application(simulation)
    application.item = {"key": str(application.directory / "dkim.key"), "usage": "signature"}
    return application


def read_key_id(path: Path) -> str:
    return pki.compute_key_id(serialization.load_pem_private_key(path.read_bytes(), None).public_key())


def assert_is_lost(app, key_id):
    assert f"(key {key_id[:16]}...)" in app.run("apply", succeeds=False).output
    assert not Path(app.item["key"]).exists()
    missing = f"{key_id[:16]}... was in service and is now missing"
    assert missing in app.run("status", succeeds=False).screen
    report = re.search(r"open (\S+)/report.html", app.run("audit", succeeds=False).screen)[1]
    assert missing in Path(report, "audit.json").read_text()


def test_a_vanished_data_key_is_lost_until_it_is_restored_or_given_up(app):
    app.item.update(usage="key_agreement", archive=False)
    path = Path(app.item["key"])
    app.run("apply")
    key_id = read_key_id(path)
    backup = path.rename(path.with_suffix(".backup"))
    assert_is_lost(app, key_id)

    backup.rename(path)
    assert not app.run("apply").changed
    app.run("status")

    path.unlink()
    app.item["lost"] = "replace"
    assert "a new key is generated" not in app.run("apply").screen
    assert read_key_id(path) != key_id


def test_a_signing_key_that_only_the_register_knows_is_lost(app):
    path = Path(app.item["key"])
    with mock.patch.object(token_users, "record_files"):
        app.run("apply")
    key_id = read_key_id(path)
    path.unlink()

    assert_is_lost(app, key_id)


def test_the_successor_of_a_banned_key_is_lost(app):
    path = Path(app.item["key"])
    app.run("apply")
    app.run("compromise", keyops_compromised_keys=[read_key_id(path)], keyops_reason="stolen")
    key_id = read_key_id(path)
    path.unlink()

    assert f"(key {key_id[:16]}...)" in app.run("apply", succeeds=False).output


def test_a_vanished_banned_key_is_replaced(app):
    path = Path(app.item["key"])
    app.run("apply")
    key_id = read_key_id(path)
    path.unlink()
    app.run("compromise", keyops_compromised_keys=[key_id], keyops_reason="stolen")

    app.run("apply")
    assert read_key_id(path) != key_id


def test_a_removed_key_is_not_lost_even_if_its_run_has_recorded_nothing_afterwards(app):
    app.run("apply")
    app.item["state"] = "absent"
    with mock.patch.object(generation, "_record_changes"):
        app.run("apply")
    assert not Path(app.item["key"]).exists()

    del app.item["state"]
    app.run("apply")
    assert Path(app.item["key"]).exists()
