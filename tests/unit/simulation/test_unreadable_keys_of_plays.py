# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks handle a key whose PIN or passphrase only a team's own play has."""

import json
import os
import re
import shlex
import shutil
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from simulation import pki
from simulation.hosts import TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY
from simulation.player import playbooks, project
from simulation.player.runs import Run
from simulation.steps import agents

HOST = {"keyops_host": "host1"}
RECOVERING_PLAY = "site.yml -e keyops_apply_recover=true --limit host1"


class Team:
    """A host with one key, whose item is only in a team's play."""

    def __init__(self, simulation, name, **options):
        self.world = simulation.world
        self.host = self.world.add_host()
        if name in (TOKEN_DECRYPTION_KEY, TOKEN_TLS_KEY):
            self.host.add_token()
            self.world.office.add_wrapping_keys()
        self.item = self.host.add_item(name)
        self.item.update(options)
        assert self.play("provision").succeeded
        self.run_own_play()
        self.world.prove_once()

    def play(self, playbook, **variables):
        site = self._build_site()
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(site, Run(playbook, variables))

    def play_own(self, **variables):
        site = self._build_site()
        call = {
            "ansible.builtin.include_role": {"name": "keyops.lifecycle.apply"},
            "vars": {"keyops_keys": [self.item]},
        }
        path = site.inventory.with_name("site.yml")
        path.write_text(json.dumps([{"name": "Site", "hosts": "host1", "tasks": [{"name": "Apply", **call}]}]))
        with mock.patch.object(project, "write", return_value=(site, path)):
            return self.play("apply", **variables)

    def run_own_play(self, **variables):
        outcome = self.play_own(**variables)
        assert outcome.succeeded, outcome.message

    def read_key_id(self):
        certificate = x509.load_pem_x509_certificate(Path(self.item["certificate"]).read_bytes())
        return pki.compute_key_id(certificate.public_key())

    def report_theft(self, key_id):
        return self.play("compromise", keyops_compromised_keys=[key_id], keyops_reason="stolen")

    def _build_site(self):
        self.world.clock.advance(minutes=1)
        site = self.world.build_site()
        site.hosts["host1"]["keyops_keys"] = []
        return site


def list_actions(outcome):
    return [step["action"] for step in outcome.remedies]


@pytest.mark.needs("softhsm2")
def test_restore_host_fails_until_the_play_has_found_its_key_on_the_token(simulation):
    team = Team(simulation, TOKEN_DECRYPTION_KEY)
    shutil.rmtree(team.host.disk / "state")

    failed = team.play("restore_host", **HOST)
    assert not failed.succeeded and RECOVERING_PLAY in failed.message
    assert list_actions(failed).count("run_play") == 1

    team.run_own_play(keyops_apply_recover=True)
    restored = team.play("restore_host", **HOST)
    assert restored.succeeded, restored.message


@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("is_reinstalled", [True, False])
def test_restore_host_fails_until_the_play_has_recovered_its_key_to_the_token(simulation, is_reinstalled):
    team = Team(simulation, TOKEN_DECRYPTION_KEY)
    key_id = team.read_key_id()
    team.host.token.replace()
    if is_reinstalled:
        shutil.rmtree(team.host.disk / "state")
        assert RECOVERING_PLAY in team.play("restore_host", **HOST).message

    lost = team.play_own(keyops_apply_recover=True)
    assert "sets keyops_request_keys" in lost.message
    command = re.search(r"keyops\.lifecycle\.request (.*)", lost.message)[1]
    printed = dict(word.split("=", 1) for word in shlex.split(command) if word.startswith("keyops_"))
    keys = [{"key_id": key_id[:16], "key": team.item["key"], "pin": team.item["pin"]}]
    del printed["keyops_request_places"]
    requested = team.play("request", **printed, keyops_request_keys=keys)
    assert requested.succeeded, requested.message
    assert RECOVERING_PLAY in team.play("restore_host", **HOST).message

    agents.exchange_letters(simulation, rounds=1)
    team.run_own_play(keyops_apply_recover=True)
    restored = team.play("restore_host", **HOST)
    assert restored.succeeded, restored.message


def test_restore_host_prints_the_play_that_has_only_signing_keys(simulation):
    team = Team(simulation, "www")
    for path in team.host.keys_dir.glob("www.*"):
        path.unlink()

    message = team.play("restore_host", **HOST).message
    assert "site.yml --limit host1" in message and "run apply" not in message

    team.run_own_play()
    assert Path(team.item["key"]).exists()


@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("name", [TOKEN_TLS_KEY, TOKEN_DECRYPTION_KEY])
def test_compromise_fails_until_the_play_has_replaced_its_key_on_the_token(simulation, name):
    team = Team(simulation, name)
    key_id = team.read_key_id()

    failed = team.report_theft(key_id)
    assert not failed.succeeded and "site.yml --limit host1" in failed.message
    assert "Revoked" not in failed.screen

    team.run_own_play()
    finished = team.report_theft(key_id)
    assert finished.succeeded, finished.message
    assert team.read_key_id() != key_id


@pytest.mark.needs("softhsm2")
def test_compromise_ends_once_the_inventory_has_removed_a_key_that_the_play_has_dropped(simulation):
    team = Team(simulation, TOKEN_TLS_KEY)
    key_id = team.read_key_id()
    assert "state: absent" in team.report_theft(key_id).message

    assert team.play("provision", keyops_keys=[{**team.item, "state": "absent"}]).succeeded
    assert team.report_theft(key_id).succeeded


def test_revocation_waits_for_the_play_that_has_the_passphrase(simulation):
    team = Team(simulation, "www", passphrase="a long passphrase")
    key_id = team.read_key_id()

    failed = team.report_theft(key_id)
    assert not failed.succeeded and "site.yml --limit host1" in failed.message
    assert "Not checked" not in failed.screen and "Revoked" not in failed.screen

    team.run_own_play()
    finished = team.report_theft(key_id)
    assert finished.succeeded, finished.message
    assert "Revoked" in finished.screen


def test_retirement_stops_for_an_encrypted_old_key_that_has_outlived_its_item(simulation):
    team = Team(simulation, "mail")
    old_id = team.read_key_id()
    team.run_own_play(keyops_rotate_key_ids=[old_id])
    team.world.prove_once()
    team.item["state"] = "absent"
    team.run_own_play()
    old_key = Path(f"{team.item['key']}.{old_id[:16]}")
    retirement = {**HOST, "keyops_reason": "old", "keyops_audit_paths": [str(team.host.disk / "state")]}

    refused = team.play("retire_host", **retirement)
    assert not refused.succeeded and f"{old_key}: it cannot be read" in refused.message

    item = {"key": str(old_key), "usage": team.item["usage"], "passphrase": team.item["passphrase"]}
    retired = team.play("retire_host", **retirement, keyops_keys=[item])
    assert retired.succeeded, retired.message
    assert not old_key.exists()


def test_the_status_lists_a_ca_while_one_of_its_certificates_is_in_use(simulation):
    for _count in range(2):
        simulation.world.add_host("www")
    for playbook in ("provision", "rotate"):
        assert simulation.run(Run(playbook)).succeeded

    for host, is_listed in (("host1", True), ("host2", False)):
        assert simulation.run(Run("retire_host", {"keyops_host": host, "keyops_reason": "old"})).succeeded
        status = simulation.run(Run("status"))
        assert status.succeeded and ("CAs" in status.screen) == is_listed
