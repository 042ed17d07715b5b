# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key that is recovered to a new path is expected there at once, and a copy hides no loss."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

import pytest
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes


class Site:
    """One host with an archived key."""

    def __init__(self, simulation):
        self.world = simulation.world
        self.host = self.world.add_host()
        self.old = self.host.keys_dir / "old.key"
        self.new = self.host.keys_dir / "new.key"
        self.declare(self.old)
        assert self.play("provision").succeeded
        self.key_id = simulation.ledger.observe().find_key(str(self.old)).key_id

    def declare(self, path: Path):
        self.host.variables["keyops_keys"] = [{"key": str(path), "usage": "key_agreement", "algorithm": "ec-p256"}]

    def play(self, playbook, **variables):
        self.world.clock.advance(minutes=1)
        return playbooks.play(self.world.build_site(), Run(playbook, {"keyops_host": self.host.name, **variables}))

    def recover_to_new_path(self):
        keys = [{"key_id": self.key_id, "key": str(self.new)}]
        assert self.play("request", keyops_reason="lost", keyops_request_keys=keys).succeeded
        for agent, letter in self.world.office.list_waiting_letters():
            self.world.office.answer(agent, letter)
        has_item = any(item["key"] == str(self.new) for item in self.host.variables["keyops_keys"])
        outcome = self.play("recover") if has_item else self.play("recover", keyops_recover_keys=keys)
        assert outcome.succeeded, outcome.message

    def assert_lost(self, path: Path):
        outcome = self.play("provision")
        assert "A key is lost" in outcome.message and self.key_id[:16] in outcome.message
        assert not path.exists()


@pytest.fixture(name="site")
def _site(simulation):
    return Site(simulation)


@pytest.mark.parametrize("is_old_file_gone", [True, False])
def test_receipt_expects_the_key_if_the_credential_may_not_note_it(site, is_old_file_gone):
    if is_old_file_gone:
        site.old.unlink()
    site.declare(site.new)
    with mock.patch.object(location_notes, "record_changes", side_effect=VaultForbidden("restorer")):
        site.recover_to_new_path()
    site.new.unlink()
    site.assert_lost(site.new)


def test_vault_expects_the_key_if_the_receipt_is_lost_too(site):
    site.old.unlink()
    site.declare(site.new)
    site.recover_to_new_path()
    site.new.unlink()
    shutil.rmtree(site.host.disk / "state" / "receipts")
    site.assert_lost(site.new)


def test_key_is_expected_at_a_path_that_is_declared_after_the_recovery(site):
    site.old.unlink()
    site.host.variables["keyops_keys"] = []
    site.recover_to_new_path()
    site.new.unlink()
    site.declare(site.new)
    site.assert_lost(site.new)


def test_copy_does_not_hide_the_loss_at_a_declared_path(site):
    site.old.unlink()
    site.recover_to_new_path()
    receipt = site.host.disk / "state" / "receipts" / f"{site.key_id}.json"
    assert str(site.old) in receipt.read_text()
    site.assert_lost(site.old)


def test_delivered_key_is_missed_after_its_recovery_until_it_is_delivered_again(site):
    def deliver(path):
        export = {
            "dest": f"{path}.p8",
            "format": "pkcs8",
            "keys": [{"key": str(path)}],
            "password": "a long enough password 4711",
        }
        site.host.variables["keyops_exports"] = [export]
        outcome = site.play("deliver")
        assert outcome.succeeded and not path.exists(), outcome.message
        del site.host.variables["keyops_exports"]

    deliver(site.old)
    site.recover_to_new_path()
    item = site.host.add_item("mail")
    item["key"] = str(site.new)
    site.host.variables["keyops_keys"] = [item]
    aside = site.new.rename(site.host.disk.parent / "aside")
    assert "KL031" in site.play("audit").message
    site.assert_lost(site.new)
    assert "MISSING KEYS" in site.play("status").screen

    aside.rename(site.new)
    deliver(site.new)
    assert "KL031" not in site.play("audit").message
