# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""While the vault is down, an overdue certificate is renewed if this controller has seen its key in good standing."""

import contextlib
import os
import shutil
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import pytest
from cryptography import x509
from simulation import pki
from simulation.player import playbooks
from simulation.player.runs import Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import option_specs
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultUnavailable
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import validation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.failures import Failure
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._roles.routines import outage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.log import good_standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.named import describe_address
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

DUE, OVERDUE = 65, 80


@contextlib.contextmanager
def vault_down():
    failure = mock.Mock(side_effect=VaultUnavailable("the vault does not answer"))
    with mock.patch.multiple(SqliteVault, _create=failure, _exists=failure, _list=failure, _read=failure):
        yield


class Shop:
    """A service whose key and certificate share a file."""

    def __init__(self, simulation):
        self.world = simulation.world
        self.host = self.world.add_host("shop", "mail")
        assert simulation.run(Run("apply")).succeeded
        simulation.settle()
        self.path = Path(self.host.items["shop"]["key"])
        self.first = self.read_certificate()
        self.key_id = pki.compute_key_id(self.first.public_key())
        self.theft = {"keyops_compromised_keys": [self.key_id], "keyops_reason": "stolen"}

    def read_certificate(self):
        return x509.load_pem_x509_certificates(self.path.read_bytes())[0]

    def play(self, playbook, unreachable=(), **variables):
        site = replace(self.world.build_site(), unreachable=frozenset(unreachable))
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(site, Run(playbook, variables))

    def apply_during_outage(self, days=OVERDUE):
        """Return whether the certificate was renewed."""
        self.world.clock.advance(days=days)
        with vault_down():
            outcome = self.play("apply")
        assert not outcome.succeeded and "the vault does not answer" in outcome.message
        assert pki.compute_key_id(self.read_certificate().public_key()) == self.key_id
        return self.read_certificate() != self.first


@pytest.fixture(name="shop")
def _shop(simulation):
    return Shop(simulation)


def test_overdue_certificates_are_renewed_without_a_crl_and_recorded_later(shop):
    mail = Path(shop.host.items["mail"]["certificate"])
    former_mail = mail.read_bytes()
    crls = {path: path.read_bytes() for path in shop.world.directory.rglob("crl.pem")}

    assert shop.apply_during_outage() and mail.read_bytes() != former_mail

    assert crls == {path: path.read_bytes() for path in shop.world.directory.rglob("crl.pem")}
    assert not list(shop.host.disk.rglob("*.next"))
    assert Path(shop.host.manager.get_served_path("shop")).read_bytes() in shop.path.read_bytes()
    renewed = shop.read_certificate()
    outcome = shop.play("apply")
    assert outcome.succeeded and shop.read_certificate() == renewed, outcome.message
    assert not shop.play("apply").changed


def test_a_server_is_remembered_although_its_options_rely_on_defaults(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    options = {"backend": "openbao", "url": "https://vault.example.com:8200", "token": "public"}
    address = describe_address(validation.read(option_specs.VAULT, {"vault": options})[0]["vault"])
    good_standing.Memory(address, "web").update({"/a": good_standing.Holder("id", "web")})
    play = SimpleNamespace(host="web", select_vault=lambda _duty: {"vault": options})
    run = SimpleNamespace(play=play, remember=lambda find: find())

    selected = outage.select_options(run, {"keys": []}, Failure.of_error(VaultUnavailable("down")))

    assert selected["outage"] == address


def test_a_certificate_that_is_only_due_waits(shop):
    assert not shop.apply_during_outage(DUE)


def test_a_controller_that_has_not_seen_the_key_renews_nothing(shop):
    shop.world.controller = "another"
    assert not shop.apply_during_outage()


def test_a_key_with_another_owner_is_not_renewed(shop):
    shop.host.items["shop"]["key_owner"] = "somebody else"
    assert not shop.apply_during_outage()


@pytest.mark.parametrize("playbook", ["compromise", "retire_host"])
def test_an_incident_erases_the_memory_although_it_fails_for_the_vault(shop, playbook):
    with vault_down():
        assert not shop.play(playbook, **shop.theft, keyops_host=shop.host.name).succeeded
    assert not shop.apply_during_outage()


def test_a_missing_vault_is_no_outage(shop):
    shutil.rmtree(shop.world.vault_path.parent)
    shop.world.clock.advance(days=OVERDUE)
    assert not shop.play("rotate").succeeded
    assert shop.read_certificate() == shop.first


def test_a_ban_by_another_controller_leaves_the_new_certificate_to_be_revoked(shop):
    own = shop.world.controller
    shop.world.controller = "another"
    shop.world.authority.set_down(True, shop.world.is_ca_on_controller)  # it would refuse a key that it has revoked
    shop.play("compromise", unreachable=[shop.host.name], **shop.theft)
    shop.world.authority.set_down(False, shop.world.is_ca_on_controller)
    shop.world.controller = own
    assert shop.apply_during_outage()
    serial = f"{shop.read_certificate().serial_number:x}"

    shop.play("apply")

    assert pki.compute_key_id(shop.read_certificate().public_key()) != shop.key_id
    status = shop.play("status")
    assert not status.succeeded and "compromise" in status.screen + status.message
    assert serial in shop.play("compromise", **shop.theft).screen.lower()


def test_the_memory_changes_only_the_given_locations(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    first, second = good_standing.Holder("a", "web1"), good_standing.Holder("b", "web1")
    good_standing.Memory("vault", "web1").update({"/one": first, "/two": first, "/three": first})
    good_standing.Memory("vault", "web1").update({"/one": second, "/two": None})

    memory = good_standing.Memory("vault", "web1")
    assert [memory.has(location, first) for location in ("/one", "/two", "/three")] == [False, False, True]
    assert memory.has("/one", second)
    assert not good_standing.Memory("another vault", "web1") and not good_standing.Memory("vault", "web2")
