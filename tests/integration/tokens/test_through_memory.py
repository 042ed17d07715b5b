# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys with ``through_memory``: the real playbooks in this process, and the vendors' libraries before stand-ins."""

from __future__ import annotations

import itertools
import json
import os
import re
import shutil
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from faults.durable_steps import run_until_step
from hsm import devices, token_host, token_scene
from plays import story
from simulation import history, pki, runner
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AlgorithmError,
    FileNotAllowed,
    NotWrappable,
    OptionError,
    QuorumNotReached,
    VaultError,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

pytestmark = pytest.mark.full
BOTH = pytest.mark.parametrize("fleet", ["yubihsm", "nethsm"], indirect=True)


class Fleet:
    """Simulated hosts whose key ``mail`` is on one device."""

    def __init__(self, simulation: runner.Simulation, device: devices.DeviceHost) -> None:
        self.world = simulation.world
        self.office = self.world.office
        self.device = device
        self.variables: dict = {}

    def add_host(self, **options: object) -> dict:
        """Add a host, and return its item."""
        host = self.world.add_host()
        host.items["mail"] = {
            **self.device.key("mail", usage="key_transport", algorithm="rsa-2048", through_memory=True),
            "request": {"path": str(host.keys_dir / "mail.csr"), "subject": "CN=mail"},
            "certificate": str(host.keys_dir / "mail.pem"),
            **options,
        }
        return host.items["mail"]

    def play(self, playbook: str, check_mode: bool = False, **variables: object) -> Outcome:
        self.world.clock.advance(minutes=1)
        site = self.world.build_site()
        site = replace(
            site,
            shared={**site.shared, **self.variables},
            token_environments=dict.fromkeys(site.hosts, self.device.store.environment),
            token_libraries=frozenset([self.device.store.library]),
        )
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(site, Run(playbook, variables, check_mode=check_mode))

    def succeed(self, playbook: str, **variables: object) -> Outcome:
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, f"{playbook}: {outcome.message}\n{outcome.screen}"
        return outcome

    def answer_letters(self) -> None:
        for agent, letter in self.office.list_waiting_letters():
            self.office.answer(agent, letter)

    def recover(self, host: str = "host1", **selection: object) -> None:
        self.succeed("request", keyops_host=host, keyops_reason="a test", **selection)
        self.answer_letters()
        assert self.succeed("recover", keyops_host=host, check_mode=True).changed
        self.succeed("recover", keyops_host=host)

    def assert_recoverable(self, host: str = "host1", **selection: object) -> None:
        before = self.read_keys()
        self.device.replace_device()
        self.recover(host, **selection)
        assert self.read_keys() == before

    def assert_settled(self) -> None:
        assert not self.succeed("provision").changed
        assert not self.succeed("archive").changed
        self.succeed("status")
        assert not self.list_presealed()

    def read_keys(self) -> dict[str, str]:
        keys = self.device.list_objects("key")
        assert not any(key.is_exportable for key in keys)
        return {key.label: key.key_id for key in keys}

    def list_presealed(self) -> list[Path]:
        return list(self.world.directory.rglob("presealed/*.json"))


def read_certified_key(item: dict) -> str:
    return pki.compute_key_id(x509.load_pem_x509_certificate(Path(item["certificate"]).read_bytes()).public_key())


@pytest.fixture(name="fleet")
def _fleet(request, tmp_path):
    with (
        getattr(devices, getattr(request, "param", "yubihsm"))(tmp_path) as device,
        history.create_directory() as directory,
        runner.start(directory, Clock(), playbooks.play, print) as simulation,
    ):
        yield Fleet(simulation, device)


@BOTH
def test_key_is_archived_certified_and_recovered(fleet):
    item = fleet.add_host(through_memory=False, certificate_on_token=True)
    assert "through_memory: true" in fleet.play("provision").message
    item["through_memory"] = True
    assert fleet.succeed("provision", check_mode=True).changed
    assert not fleet.read_keys()

    fleet.succeed("provision")
    assert fleet.read_keys() == {"mail": read_certified_key(item)}
    assert x509.load_pem_x509_csr(Path(item["request"]["path"]).read_bytes()).is_signature_valid
    fleet.assert_settled()
    fleet.succeed("audit")
    fleet.assert_recoverable()
    fleet.assert_settled()
    fleet.world.prove_once()
    fleet.succeed("retire_host", keyops_host="host1", keyops_reason="a test")
    assert not fleet.read_keys()


@pytest.mark.parametrize("fleet", ["nethsm"], indirect=True)
@pytest.mark.parametrize("sharers", [0, 2])
def test_key_rotates_where_the_token_relabels(fleet, sharers):
    items = [fleet.add_host(shared_hsm="one") for _host in range(sharers)] or [fleet.add_host()]
    fleet.succeed("provision")
    old = fleet.read_keys()["mail"]
    fleet.succeed("rotate", keyops_rotate_key_ids=[old])
    assert all(fleet.read_keys() == {"mail": read_certified_key(item), f"mail.{old[:16]}": old} for item in items)
    fleet.assert_settled()


def test_second_host_joins_the_archive_of_a_shared_key(fleet):
    items = [fleet.add_host(shared_hsm="one") for _host in range(2)]
    fleet.succeed("provision")
    assert all(fleet.read_keys() == {"mail": read_certified_key(item)} for item in items)
    fleet.assert_settled()
    fleet.succeed("audit")
    fleet.assert_recoverable("host2", keyops_key_owner="host1")
    fleet.assert_settled()


def test_new_group_gets_the_key_by_the_printed_remedy(fleet):
    fleet.add_host(usage="key_agreement", algorithm="ec-p256")
    fleet.succeed("provision")
    (group,) = fleet.world.build_site().shared["keyops_recovery_groups"]
    fleet.variables["keyops_recovery_groups"] = [group, {**group, "name": "second"}]
    refused = fleet.play("archive")
    assert not refused.succeeded
    assert "keyops_host, keyops_reason" in refused.message
    fleet.recover(**json.loads(re.search("-e '(.*?)'", refused.message)[1]))
    assert fleet.succeed("archive").changed
    fleet.assert_settled()
    fleet.assert_recoverable()


def test_key_keeps_its_owner_by_the_returned_remedy(fleet):
    item = fleet.add_host(usage="key_agreement", algorithm="ec-p256", key_owner="anna")
    fleet.succeed("provision")
    item.update(key_owner="ben", former_owner="anna")
    (remedy,) = [remedy for remedy in fleet.play("archive").remedies if remedy["action"] == "set_option"]
    item[remedy["option"]] = remedy["value"]
    fleet.assert_settled()


def test_key_survives_a_handover(fleet):
    fleet.add_host()
    fleet.succeed("provision")
    fleet.office.replace(fleet.office.members[0])
    for _round in range(6):
        if fleet.play("agents").succeeded:
            break
        fleet.answer_letters()
    fleet.succeed("agents")
    fleet.assert_settled()
    fleet.assert_recoverable()


def test_key_waits_uncertified_while_the_vault_fails(fleet):
    item = fleet.add_host(key_owner="anna")
    create = SqliteVault._create

    def refuse_records(vault, objects):
        if any(b"keyops-record/" in content for content in objects.values()):
            raise VaultError("the disk is full")
        return create(vault, objects)

    with mock.patch.object(SqliteVault, "_create", refuse_records):
        assert not fleet.play("provision").succeeded
    before = fleet.read_keys()
    assert not fleet.play("audit").succeeded
    item["key_owner"] = "ben"
    assert "Restore those settings" in fleet.play("provision").message
    assert not Path(item["request"]["path"]).exists()

    item["key_owner"] = "anna"
    fleet.succeed("provision")
    assert before == {"mail": read_certified_key(item)}
    fleet.assert_recoverable()


def test_next_run_finishes_after_a_kill_at_every_step(fleet, tmp_path):
    item = fleet.add_host(usage="key_agreement", algorithm="ec-p256")
    fleet.succeed("provision", check_mode=True)
    saved = shutil.copytree(fleet.world.directory, tmp_path / "saved", symlinks=True)
    libraries = [fleet.device.store.library]
    for number in itertools.count(1):
        if not run_until_step(lambda: fleet.succeed("provision"), number, libraries=libraries).was_killed:
            break
        imported = fleet.read_keys()
        if Path(item["request"]["path"]).exists():
            assert list(fleet.world.directory.rglob(f"receipts/{imported['mail']}.json"))
        fleet.succeed("provision")
        assert fleet.read_keys() == {"mail": read_certified_key(item)}
        assert imported in ({}, fleet.read_keys())
        assert not fleet.list_presealed()

        fleet.device.replace_device()
        shutil.rmtree(fleet.world.directory)
        shutil.copytree(saved, fleet.world.directory, symlinks=True)
    assert number > 10


def test_killed_recovery_leaves_no_key_or_the_whole_key(fleet, tmp_path):
    fleet.add_host(usage="key_agreement", algorithm="ec-p256")
    fleet.succeed("provision")
    keys = fleet.read_keys()
    fleet.device.replace_device()
    fleet.succeed("request", keyops_host="host1", keyops_reason="a test")
    fleet.answer_letters()
    saved = shutil.copytree(fleet.world.directory, tmp_path / "saved", symlinks=True)
    recover = partial(fleet.succeed, "recover", keyops_host="host1")
    states = []
    for number in itertools.count(1):
        if not run_until_step(recover, number, libraries=[fleet.device.store.library]).was_killed:
            break
        states.append(fleet.read_keys())
        assert states[-1] in ({}, keys)
        recover()
        assert fleet.read_keys() == keys

        fleet.device.replace_device()
        shutil.rmtree(fleet.world.directory)
        shutil.copytree(saved, fleet.world.directory, symlinks=True)
    assert {} in states and keys in states
    fleet.assert_settled()


@pytest.mark.needs("softhsm2")
def test_token_that_only_copies_renews_the_certificate_and_asks_for_a_new_label():
    with (
        history.create_directory() as directory,
        runner.start(directory, Clock(), playbooks.play, print) as simulation,
    ):
        host = simulation.world.add_host()
        host.add_token()
        host.token.disable_wrapping()
        item = host.add_item("hsm-mail")
        assert simulation.run(Run("provision")).succeeded
        key_id = read_certified_key(item)
        refused = simulation.run(Run("rotate", {"keyops_rotate_key_ids": [key_id]}))
        assert "add an item with a new label" in refused.message

        certificate = Path(item["certificate"]).read_bytes()
        simulation.world.clock.advance(days=65)
        assert simulation.run(Run("rotate")).succeeded
        assert Path(item["certificate"]).read_bytes() != certificate
        assert read_certified_key(item) == key_id


def test_key_from_a_token_that_wraps_needs_every_agents_consent(tmp_path):
    scene = story.Scene(tmp_path, token_scene.create_wrapping_agents(tmp_path / "agents"))
    old = token_host.softhsm(tmp_path / "old")
    host = replace(scene.machine("mail1"), store=old.store)
    archiving = {"key_owner": host.name, "recovery_groups": scene.groups()}
    # SoftHSM can wrap, so the option must not weaken its key.
    (row,) = host.run("private_key", keys=[old.key("mail", through_memory=True)], **archiving)["results"]
    host.run("key_archive", keys=[old.key("mail", algorithm=None)], **archiving)

    with devices.yubihsm(tmp_path / "new") as device:
        host.store = device.store
        item = {"key_id": row["key_id"], "key": device.uri("mail"), "pin": device.pin}
        request_id = scene.ask(host, [], keys=[{**item, "through_memory": True}])
        for agent in scene.agents[:2]:
            with pytest.raises(FileNotAllowed, match="memory"):
                agent.approve(scene.vault_path, request_id, host.name)
            with pytest.raises(QuorumNotReached):
                host.run("key_recovery", request_id=request_id, keys=[item])
            agent.approve(scene.vault_path, request_id, host.name, allow_file=True)
        policy = {"usages": {"key_agreement": {"through_memory": "never"}}}
        recovered = host.run("key_recovery", request_id=request_id, keys=[item], policy=policy)
        assert "through_memory" in str(recovered["warnings"])
        assert [(key.key_id, key.is_exportable) for key in device.list_objects("key")] == [(row["key_id"], False)]


def test_single_modules_generate_and_archive_a_key(tmp_path):
    scene = story.create_scene(tmp_path)
    with devices.yubihsm(tmp_path) as device:
        host = replace(scene.machine("mail1"), store=device.store)
        keys = [device.key("mail", through_memory=True)]
        with pytest.raises(OptionError, match="recovery_groups and key_owner"):
            host.run("private_key", keys=keys)
        assert not device.list_objects()
        archiving = {"key_owner": host.name, "recovery_groups": scene.groups()}
        host.run("private_key", keys=keys, **archiving)
        assert host.run("key_archive", keys=[device.key("mail", algorithm=None)], **archiving)["changed"]


def test_agents_are_not_asked_for_a_key_that_the_token_cannot_use(tmp_path):
    scene = story.create_scene(tmp_path)
    host = scene.machine("mail1")
    key_id = scene.generate(host)
    scene.archive(host)
    with devices.nethsm(tmp_path) as device:
        host.store = device.store
        item = {"key_id": key_id, "key": device.uri("mail"), "pin": device.pin}
        with pytest.raises(NotWrappable, match="through_memory: true"):
            scene.ask(host, [], keys=[item])
        with pytest.raises(AlgorithmError, match="no ECDH"):
            scene.ask(host, [], keys=[{**item, "through_memory": True}])


def test_an_ignored_extractable_fails_the_run_that_imports_the_key(fleet):
    fleet.add_host(extractable=True)

    assert [problem.id for problem in fleet.play("provision").problems] == ["ignored-extractable"]
    assert "extractable has no effect" not in fleet.succeed("provision").screen
    assert list(fleet.read_keys()) == ["mail"]
