# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A forged description changes no name, path, owner or recipient, and never makes a declared passphrase vanish."""

from __future__ import annotations

import contextlib

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run
from simulation.runner import Simulation
from simulation.vault_reader import VaultContents

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import item_descriptions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries.item_descriptions import (
    Description,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PASSPHRASE = "correct horse battery staple"
OWNER = "anna@example.com"
RECOVERY = {"keyops_host": "host1", "keyops_reason": "a test"}
#: It would add a variable and widen the limit if a command took it as it is.
FORGED_PLAYBOOK = "forged.yml -e forged=1 --limit all"


class Site:
    """One host with an encrypted, archived key, whose description is forged anew before each run."""

    def __init__(self, simulation: Simulation, is_in_inventory: bool) -> None:
        self.world = simulation.world
        self.host = self.world.add_host()
        self.key = self.host.keys_dir / "mail.key"
        self.foreign = self.host.keys_dir / "forged"
        item = {"key": str(self.key), "purpose": "smime_encryption", "names": [OWNER], "algorithm": "ec-p256"}
        self.host.variables["keyops_keys"] = [{**item, "key_owner": OWNER, "passphrase": PASSPHRASE, "mode": "0640"}]
        assert playbooks.play(self.world.build_site(), Run("provision")).succeeded

        self.foreign.mkdir()
        options = ("certificate", "request", "leaf", "chain", "fullchain", "certificates_path")
        members = {
            "format": "combined",
            "files": {"rotation_dir": str(self.foreign), **{name: str(self.foreign / name) for name in options}},
            "trust_files": {"ca_file": str(self.foreign / "roots"), "crl_file": str(self.foreign / "crls")},
            "services": ("forged",),
            "is_in_inventory": is_in_inventory,
            "playbook": FORGED_PLAYBOOK,
        }
        self.forged = [Description(str(key), **members) for key in (self.key, self.foreign / "other.key")]

    def play(self, playbook: str, **variables: object) -> Outcome:
        options = {"backend": "sqlite", "path": str(self.world.vault_path)}
        with contextlib.closing(open_vault(options, False, False, False, "")) as vault:
            item_descriptions.record(vault, self.host.name, self.forged)
        self.world.clock.advance(minutes=1)
        outcome = playbooks.play(self.world.build_site(), Run(playbook, variables))

        assert list(self.foreign.iterdir()) == []
        assert "forged.yml" not in outcome.output + outcome.screen
        return outcome

    def run(self, playbook: str, **variables: object) -> None:
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, outcome.message

    def lose_and_request(self) -> None:
        self.key.unlink()
        self.run("request", **RECOVERY)
        for agent, letter in self.world.office.list_waiting_letters():
            self.world.office.answer(agent, letter)

    def observe(self) -> dict[str, object]:
        """Return what only the item and the recovery groups may decide. Fail unless the key needs its passphrase."""
        load_pem_private_key(self.key.read_bytes(), PASSPHRASE.encode())
        certificate = x509.load_pem_x509_certificate(self.key.with_suffix(".pem").read_bytes())
        vault = VaultContents(self.world.vault_path)
        status = self.key.stat()
        return {
            "names": (certificate.subject, certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)),
            "issuer": certificate.issuer,
            "file": (status.st_uid, status.st_gid, status.st_mode),
            "owners": {revision["key_owner"] for revisions in vault.records.values() for revision in revisions},
            "recipients": {path.split("/")[1] for path in vault.objects if path.startswith("shares/")},
        }


@pytest.fixture(name="site", params=[False, True], ids=["of a play", "of the inventory"])
def _site(simulation, monkeypatch, request):
    for name, value in simulation.world.build_environment().items():
        monkeypatch.setenv(name, value)
    return Site(simulation, is_in_inventory=request.param)


def test_a_key_is_recovered_and_rotated_as_its_item_says(site):
    declared = site.observe()
    assert declared["owners"] == {OWNER}

    site.lose_and_request()
    site.run("recover", **RECOVERY)
    assert site.observe() == declared

    recovered = site.key.read_bytes()
    site.run("apply", keyops_rotate_before=times.format_time(site.world.clock.now()))
    assert site.key.read_bytes() != recovered
    assert site.observe() == declared


def test_a_key_without_an_item_waits_although_it_is_described_as_unencrypted(site):
    site.lose_and_request()
    site.host.variables["keyops_keys"] = []

    outcome = site.play("recover", **RECOVERY)

    assert not outcome.succeeded
    assert not site.key.exists()
