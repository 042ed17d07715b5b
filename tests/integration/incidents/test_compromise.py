# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Stolen keys, compromised hosts and retired ones (docs/how-to/stolen-key.md), with hosts on this machine."""

from __future__ import annotations

import datetime
import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from faults.outside import inspect_vault, key_id
from hsm import tokens
from hsm.token_host import TokenHost
from issuers.authorities import authority
from plays import story
from plays.host_side import openssl
from rotation.estate import TLS, Estate

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    BannedRefused,
    HostRefused,
    NotArchivedRefused,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times


class Fleet:
    def __init__(self, directory, agents):
        self.directory, self.scene = directory, story.Scene(directory, agents)
        self.authority = authority(directory / "ca")
        self.hosts = {name: Estate(self.scene, self.scene.machine(name), self.authority) for name in ("web1", "web2")}
        self.controller = self.scene.machine("controller")
        self.controller.hosts = list(self.hosts)

    def compromise(self, **options):
        return self.controller.run(
            "key_compromise", **{"reason": "a test", "recovery_groups": self.scene.groups(), **options}
        )

    def retire(self, host, **options):
        return self.controller.run(
            "host_retirement", host=host, reason="a test", recovery_groups=self.scene.groups(), **options
        )

    def list_bans(self):
        names = inspect_vault(self.scene.vault_path).objects
        return {path.rpartition("/")[2] for path in names if path.startswith("freezes/ban/")}

    def share(self, item):
        """web2 gets web1's key and certificate."""
        copy = self.hosts["web2"].item(Path(item["key"]).stem, usage=item["usage"])
        for name in ("key", "certificate"):
            shutil.copy(item[name], copy[name])
        self.hosts["web2"].provision(copy)
        return copy

    def play(self, name, keys, *arguments, **variables):
        hosts = {
            host: {
                "keyops_keys": items,
                "keyops_state_dir": f"{self.directory}/{host}/state",
                "keyops_audit_crypttab": "",
                "keyops_audit_paths": [f"{self.directory}/{host}"],
            }
            for host, items in keys.items()
        }
        common = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable, "keyops_strict": True}
        common.update(
            keyops_vault={"path": str(self.scene.vault_path), "create": True},
            keyops_recovery_groups=self.scene.groups(),
        )
        common.update(keyops_issuer=self.hosts["web1"].issuer)
        (self.directory / "inventory.json").write_text(json.dumps({"all": {"vars": common, "hosts": hosts}}))
        command = ["ansible-playbook", "-i", "inventory.json", f"keyops.lifecycle.{name}", *arguments]
        command += [
            "-e",
            json.dumps(
                {"keyops_reason": "a test", "keyops_compromise_report": f"{self.directory}/report", **variables}
            ),
        ]
        return subprocess.run(
            command, cwd=self.directory, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False
        )

    def is_revoked(self, certificate):
        crl = next(self.authority.folder.rglob("crl.pem"))
        command = [
            "openssl",
            "verify",
            "-crl_check",
            "-CRLfile",
            crl,
            "-CAfile",
            self.authority.certificate,
            certificate,
        ]
        return "certificate revoked" in subprocess.run(command, capture_output=True, text=True, check=False).stderr


@pytest.fixture(name="agents", scope="module")
def _agents(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("compromise")).agents


@pytest.fixture(name="fleet")
def _fleet(tmp_path, agents):
    return Fleet(tmp_path, agents)


def read_id(item):
    return key_id(Path(item["key"]))


def pass_time(monkeypatch, minutes):
    later = times.now() + datetime.timedelta(minutes=minutes)
    monkeypatch.setattr(times, "now", lambda: later)


def test_a_banned_key_is_never_used_again_and_stays_recoverable(fleet):
    web1 = fleet.hosts["web1"]
    item = web1.item("mail", usage="key_agreement")
    web1.provision(item)
    stolen = read_id(item)
    assert fleet.compromise(key_ids=[stolen], check_mode=True)["changed"] and not fleet.list_bans()
    assert [fleet.compromise(key_ids=[stolen])["changed"] for dummy in range(2)] == [True, False]
    export = {
        "dest": f"{web1.host.folder}/mail.p12",
        "keys": [{"key": item["key"]}],
        "password": "a long password for it",
    }
    for attempt in (
        lambda: web1.provision(item),
        lambda: web1.certify([item]),
        lambda: web1.host.run("key_export", exports=[export]),
    ):
        with pytest.raises(BannedRefused):
            attempt()
    assert web1.plan(item)[0]["state"] == "due"
    request_id = fleet.scene.ask(web1.host, [stolen])
    for agent in fleet.scene.agents[:2]:
        agent.approve(fleet.scene.vault_path, request_id, "web1")
    assert "banned" in fleet.scene.recover(web1.host, request_id, stolen, "old.key")["warnings"][0]


def test_nothing_is_banned_on_a_mistyped_name_or_for_a_chain(fleet):
    item = fleet.hosts["web1"].item("www")
    fleet.hosts["web1"].provision(item)
    assert fleet.compromise(key_ids=["ab" * 32])["left"]
    for options in ({"host": "wbe1"}, {"host": "web1", "rebuilt": True}, {}):
        with pytest.raises(OptionError):
            fleet.compromise(**options)
    assert not fleet.list_bans()
    fleet.compromise(certificate=item["certificate"])
    assert fleet.list_bans() == {read_id(item)}


def test_a_hosts_word_bans_no_key_of_another(fleet):
    item = fleet.hosts["web1"].item("www")
    fleet.hosts["web1"].provision(item)
    fleet.share(item)
    result = fleet.compromise(host="web2")
    assert not fleet.list_bans() and not result["to_revoke"] and f"  {read_id(item)}" in result["lines"]
    assert read_id(item) in result["left"][0]
    with pytest.raises(OptionError, match=read_id(item)):
        fleet.compromise(host="web2", rebuilt=True)
    assert not fleet.compromise(host="web2", rebuilt=True, spared=[read_id(item)])["left"] and not fleet.list_bans()


def test_a_compromised_host_is_out_until_it_is_rebuilt(fleet, monkeypatch):
    web1 = fleet.hosts["web1"]
    items = web1.plant("www", *TLS), web1.item("mail", usage="key_agreement")
    web1.provision(*items)
    stolen = [read_id(item) for item in items]
    request_id = fleet.scene.ask(web1.host, stolen[1:])
    requester = key_id(web1.host.folder / "requester.key")
    for agent in fleet.scene.agents[:2]:
        agent.approve(fleet.scene.vault_path, request_id, "web1")
    backup = shutil.move(web1.host.folder, fleet.directory / "backup")
    web1.host.folder.mkdir(mode=0o700)
    result = fleet.compromise(host="web1", fleet=["web1", "web2"])
    assert fleet.list_bans() == {*stolen, requester} and len(result["to_revoke"]) == 2 and result["fleet"] == ["web2"]
    for attempt in (lambda: web1.provision(*items), lambda: fleet.scene.ask(web1.host, stolen[1:])):
        with pytest.raises(HostRefused):
            attempt()
    assert not fleet.controller.run("archive_status", recovery_groups=fleet.scene.groups())["status"]["requests"]
    serials = [openssl("x509", "-noout", "-serial", stdin=text.encode())[7:-1].decode() for text in result["to_revoke"]]
    assert not fleet.compromise(host="web1", rebuilt=True, revoked_by_hand=serials)["left"]
    web1.provision(*items)
    assert not fleet.compromise(host="web1", rebuilt=True)["changed"] and len(fleet.list_bans()) == 3
    with pytest.raises(OptionError):
        fleet.compromise(host="web1")
    with pytest.raises(HostRefused):
        fleet.scene.recover(web1.host, request_id, stolen[1], "old.key", state_dir=f"{backup}/state")
    pass_time(monkeypatch, 1)
    for name in ("requester.key", "requester.pem"):
        shutil.copy(Path(backup, name), web1.host.folder)
    with pytest.raises(BannedRefused):
        fleet.scene.ask(web1.host, stolen[1:])


def test_a_replaced_key_that_comes_back_is_reported(fleet):
    web1 = fleet.hosts["web1"]
    item = web1.item("www")
    web1.provision(item)
    old, copy = Path(item["key"]).read_bytes(), fleet.share(item)
    web1.rotate(item)
    Path(item["key"]).write_bytes(old)
    for estate, each, count in ((web1, item, 1), (fleet.hosts["web2"], copy, 0)):
        assert (
            len(estate.host.run("private_key", keys=[{"key": each["key"], "usage": each["usage"]}])["warnings"])
            == count
        )
    fleet.play("audit", {"web1": [item], "web2": [copy]}, keyops_audit_dir=str(fleet.directory / "audit"))
    findings = json.loads((fleet.directory / "audit/audit.json").read_text())["findings"]
    assert [finding["place"] for finding in findings if finding["id"] == "KL044"] == [item["key"]]


def test_a_stolen_key_is_replaced_again_after_a_restore(fleet):
    web1 = fleet.hosts["web1"]
    item = web1.item("www")
    web1.provision(item)
    item["verify"] = False  # no server uses it
    keys, stolen = {"web1": [item], "web2": [fleet.share(item)]}, read_id(item)
    backup = {path: path.read_bytes() for path in web1.host.folder.glob("www.*")}
    web1.rotate(item)
    for path, content in backup.items():
        path.write_bytes(content)
    done = fleet.play("compromise", keys, keyops_compromised_keys=[stolen], keyops_hosts="web1")
    assert done.returncode == 2 and read_id(item) != stolen, done.stdout[-3000:] + done.stderr
    left = (fleet.directory / "report").read_text().partition("Left to do:\n")[2]
    assert left == (
        "  Hosts outside --limit or keyops_hosts were not searched: web2. Run this again with all hosts included.\n"
    )


def test_a_shared_keys_certificate_is_revoked_with_its_last_host(fleet):
    item = fleet.hosts["web1"].item("www")
    fleet.hosts["web1"].provision(item)
    fleet.share(item)
    assert not fleet.retire("web2")["to_revoke"]
    assert not fleet.retire("web1", finish=True)["to_revoke"]
    assert len(fleet.retire("web2")["to_revoke"]) == 1
    with pytest.raises(HostRefused):
        fleet.hosts["web1"].provision(item)
    fleet.retire("web1", rebuilt=True)
    fleet.hosts["web1"].provision(item)


def test_a_host_is_not_retired_with_a_key_that_todays_agents_cannot_recover(fleet):
    web1 = fleet.hosts["web1"]
    web1.provision(web1.item("mail", usage="key_agreement"))
    found = {"searched": {"complete": True}, "results": [], "certificates": [], "not_looked_at": []}
    fleet.retire("web1", found=found)
    fleet.scene.agents = story.create_scene(fleet.directory / "others").agents
    with pytest.raises(NotArchivedRefused):
        fleet.retire("web1", found=found, finish=True)


def test_the_playbook_replaces_a_decryption_key_whose_old_mail_still_opens(fleet):
    web1 = fleet.hosts["web1"]
    item = web1.item("mail", usage="key_agreement")
    web1.provision(item)
    keys, stolen = {"web1": [item], "web2": [fleet.share(item)]}, read_id(item)
    old = shutil.copy(item["certificate"], fleet.directory / "stolen.pem")
    message = openssl("cms", "-encrypt", "-aes256", old, stdin=b"old mail")
    stray = shutil.copy(item["key"], web1.host.folder / "backup")
    planned = fleet.play("compromise", keys, "--check", keyops_compromised_certificate=str(old))
    assert planned.returncode == 0 and "Would be replaced" in planned.stdout, planned.stdout[-3000:] + planned.stderr
    assert not fleet.list_bans() and read_id(item) == stolen
    first = fleet.play("compromise", keys, keyops_compromised_certificate=str(old))
    assert first.returncode == 2 and f"Remove web1:{stray}" in first.stdout, first.stdout[-3000:] + first.stderr
    assert fleet.is_revoked(old) and not fleet.is_revoked(item["certificate"])
    Path(stray).unlink()
    shutil.rmtree(fleet.authority.folder / "ca-records")
    without_records = fleet.play("compromise", keys, keyops_compromised_keys=[stolen])
    assert without_records.returncode == 2 and "a CA had records" in without_records.stdout
    second = fleet.play("compromise", keys, keyops_compromised_keys=[stolen])
    assert second.returncode == 0, second.stdout[-3000:] + second.stderr
    assert fleet.is_revoked(old) and "New records of a CA" in without_records.stderr
    assert stolen not in {key_id(path) for path in fleet.directory.glob("web?/mail.key*")}
    assert "can decrypt all data" in (fleet.directory / "report").read_text()
    assert "-e keyops_request_key_ids=" in (fleet.directory / "report").read_text()
    request_id = fleet.scene.ask(web1.host, [stolen])
    for agent in fleet.scene.agents[:2]:
        agent.approve(fleet.scene.vault_path, request_id, "web1")
    fleet.scene.recover(web1.host, request_id, stolen, "old.key")
    assert openssl("cms", "-decrypt", "-inkey", web1.host.folder / "old.key", stdin=message) == b"old mail"
    assert "KL043" in fleet.play("audit", keys, keyops_audit_dir=str(fleet.directory / "audit")).stdout


def test_the_certificate_in_service_names_the_stolen_key_and_never_its_successor(fleet):
    web1 = fleet.hosts["web1"]
    item = web1.item("www")
    web1.provision(item)
    item["verify"] = False  # no server uses it
    stolen, old = read_id(item), shutil.copy(item["certificate"], fleet.directory / "stolen.pem")
    done = fleet.play("compromise", {"web1": [item]}, keyops_compromised_certificate=item["certificate"])
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr
    assert fleet.is_revoked(old) and not fleet.is_revoked(item["certificate"]) and read_id(item) != stolen
    with pytest.raises(OptionError, match=f"keyops_compromised_keys={stolen} instead"):
        fleet.compromise(certificate=item["certificate"])
    assert fleet.list_bans() == {stolen}
    assert not fleet.compromise(certificate=str(old))["changed"]
    assert fleet.compromise(key_ids=[read_id(item)])["changed"]


@pytest.mark.full
def test_the_playbook_retires_a_host(fleet):
    web1 = fleet.hosts["web1"]
    items = [web1.plant("www", *TLS), web1.item("mail", usage="key_agreement", passphrase="a passphrase")]
    web1.provision(*items)
    web1.rotate(items[1])
    web1.archive(items)
    fleet.scene.prove_once()
    unarchived = {"key": f"{web1.host.folder}/disk.key", "usage": "key_agreement", "archive": False}
    web1.host.run("private_key", keys=[{"key": unarchived["key"], "usage": "key_agreement"}])
    web1.plant("ssh")
    refused = fleet.play("retire_host", {"web1": [*items, unarchived]}, keyops_host="web1")
    assert refused.returncode == 2, refused.stdout[-3000:]
    assert re.search(r"The host keeps its keys. \S+/disk.key: .* it is not archived", refused.stdout), refused.stdout[
        -3000:
    ]
    assert Path(items[0]["key"]).exists()
    keys = {"web1": [*items, {**unarchived, "destroy_unarchived": True}]}
    other = fleet.hosts["web2"].item("api")
    fleet.hosts["web2"].provision(other)
    keys["web2"] = [{**other, "passphrase": "{{ a_secret_of_another_team }}"}]
    for changed in (True, False):
        done = fleet.play("retire_host", keys, keyops_host="web1")
        assert done.returncode == 0, done.stdout[-3000:] + done.stderr
        assert bool(re.search(r"changed=[1-9]", done.stdout)) == changed
    assert [path.name for path in web1.host.folder.glob("*.key*")] == ["ssh.key"]
    assert not (web1.host.folder / "state").exists()
    revoked = {path.name.split(".")[0]: fleet.is_revoked(path) for path in sorted(web1.host.folder.glob("*.pem"))}
    assert revoked == {"mail": True, "ssh": False, "www": True}
    assert fleet.is_revoked(next(web1.host.folder.glob("mail.pem.*")))
    assert not web1.host.run("lost_key_info")["results"]


def test_a_key_on_an_absent_token_is_not_overlooked(fleet, monkeypatch):
    store = tokens.softhsm(fleet.directory / "hsm")
    store.pins["pin"] = "123456"
    monkeypatch.setenv("SOFTHSM2_CONF", store.environment["SOFTHSM2_CONF"])
    initialize = ["softhsm2-util", "--init-token", "--free", "--label", "ops", "--so-pin", "12345678"]
    assert store.run([*initialize, "--pin", store.pins["pin"]]).returncode == 0
    token = TokenHost(store, "ops", fleet.directory / "web1" / "state")
    item = token.key("tls", usage="authentication")
    stolen = token.run(item)["results"][0]["key_id"]
    keys = {"web1": [{**item, "issuer": False}]}
    assert fleet.play("provision", keys).returncode == 0

    (attached,) = (store.folder / "tokens").iterdir()
    detached = attached.rename(store.folder / "detached")
    theft = fleet.play("compromise", keys, keyops_compromised_keys=[stolen])
    assert theft.returncode == 2 and "Attach its token" in theft.stdout, theft.stdout[-3000:]
    retirement = fleet.play("retire_host", keys, keyops_host="web1")
    assert retirement.returncode == 2 and "Attach its token" in retirement.stdout, retirement.stdout[-3000:]

    detached.rename(attached)
    theft = fleet.play("compromise", keys, keyops_compromised_keys=[stolen])
    assert theft.returncode == 0, theft.stdout[-3000:]
    assert token.seen()["tls"]["Private"] != stolen[:40]

    attached.rename(detached)
    without_item = fleet.play("retire_host", {"web1": []}, keyops_host="web1")
    assert without_item.returncode == 2 and "this key stays on the token" in without_item.stdout
