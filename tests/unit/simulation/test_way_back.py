# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A service that rejects its new key gets the old one back, although its failure takes the vault or the disk along."""

import errno
import os
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest
from simulation import pki
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

SERVICE = "haproxy"


class Proxy:
    """A service with a due key in a combined file. It rejects the next key that it gets."""

    def __init__(self, simulation, monkeypatch):
        self.world = simulation.world
        self.host = self.world.add_host("shop")
        assert simulation.run(Run("provision")).succeeded
        simulation.settle()
        self.world.clock.advance(days=70)
        self.path = Path(self.host.items["shop"]["key"])
        self.former = self.path.read_bytes()
        self.key_id = pki.compute_key_id(simulation.state.find_key(str(self.path)).private_key.public_key())
        self.host.manager.write(SERVICE, replace(self.host.manager.read(SERVICE), fault="rejects"))
        self._monkeypatch = monkeypatch

    def break_after_rejection(self, owner, name, error):
        """Make a function raise an error from the service's failure on."""
        function = getattr(owner, name)

        def fail(*arguments, **options):
            if not self.host.manager.read(SERVICE).fault:
                raise error
            return function(*arguments, **options)

        self._monkeypatch.setattr(owner, name, fail)

    def break_vault(self):
        for name in ("_create", "_exists", "_list", "_read"):
            self.break_after_rejection(SqliteVault, name, VaultUnavailable("the vault does not answer"))

    def fill_disk(self):
        self.break_after_rejection(os, "write", OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)))

    def play(self, playbook, **variables):
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(self.world.build_site(), Run(playbook, variables))


@pytest.mark.parametrize("fault", [Proxy.break_vault, Proxy.fill_disk])
def test_the_old_key_returns_and_a_later_run_renews_it(simulation, monkeypatch, fault):
    with monkeypatch.context() as patches:
        proxy = Proxy(simulation, patches)
        fault(proxy)
        outcome = proxy.play("apply")

    assert not outcome.succeeded and "The previous key and certificate were restored" in outcome.message
    assert (proxy.path.read_bytes(), proxy.host.manager.read(SERVICE).state) == (proxy.former, "active")

    outcome = proxy.play("apply")
    assert outcome.succeeded, outcome.message
    assert proxy.path.read_bytes() != proxy.former
    assert not proxy.play("apply").changed


def test_a_banned_key_does_not_return_while_the_vault_is_down(simulation, monkeypatch):
    proxy = Proxy(simulation, monkeypatch)
    site = proxy.world.build_site()
    theft = Run("compromise", {"keyops_compromised_keys": [proxy.key_id], "keyops_reason": "stolen"})
    playbooks.play(replace(site, unreachable=frozenset([proxy.host.name])), theft)
    proxy.break_vault()

    outcome = proxy.play("apply")

    assert proxy.path.read_bytes() != proxy.former
    assert "haproxy is not running" in outcome.message and "may be banned" in outcome.message
