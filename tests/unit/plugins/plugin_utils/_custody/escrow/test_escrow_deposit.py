# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A third party gives keys back from its deposit alone, when the owner and the owner's vault are gone."""

from __future__ import annotations

import base64
import datetime
import json
import os
import shutil

import pytest
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    DigestMismatch,
    OptionError,
    QuorumNotReached,
    SignatureInvalid,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import archive_findings, vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    decisions,
    destroyed_archives,
    freeze_standing,
    records,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Escrow:
    """An owner with the groups "office" and "notary", and the notary's machine."""

    def __init__(self, folder):
        self.scene = story.create_scene(folder / "owner")
        self.agents = [
            story.make_agent(folder / "notary" / "agents", f"notary-{number}", "EC:P-256") for number in (1, 2)
        ]
        self.host = self.scene.machine("mail1")
        self.folder = folder / "notary"
        self.deposit = self.folder / "deposit.db"
        for name, place in (("owner", self.scene.folder), ("notary", self.folder)):
            story.create_key_and_certificate(
                place / f"{name}.key", place / f"{name}.pem", name, "EC:P-256", "digitalSignature"
            )
        self.key_ids = [self.archive("first.key"), self.archive("second.key")]
        self.machine = story.Machine("controller", self.scene.folder, self.scene.vault_path)
        self.notary = story.Machine("notary", self.folder, self.deposit)

    def archive(self, name):
        key_id = self.scene.generate(self.host, name)
        notary = {"name": "notary", "threshold": 2, "agents": [agent.option() for agent in self.agents]}
        self.scene.archive(self.host, name, recovery_groups=[*self.scene.groups(), notary])
        return key_id

    def write(self, check_mode=False, **options):
        own = {"group": "notary", "dest": str(self.deposit), "signing_key": str(self.scene.folder / "owner.key")}
        return self.machine.run("escrow_deposit", check_mode, **{**own, **options})

    def verify(self, **options):
        own = {
            "depositor_certificate": (self.scene.folder / "owner.pem").read_text(),
            "receipt": str(self.folder / "receipt"),
            "signing_key": str(self.folder / "notary.key"),
        }
        return self.notary.run("deposit_verification", **{**own, **options})

    def keep_receipt(self):
        certificate = (self.folder / "notary.pem").read_text()
        receipt = str(self.folder / "receipt")
        return self.machine.run("deposit_receipt", receipt=receipt, certificate=certificate)


@pytest.fixture(name="escrow")
def _escrow(tmp_path):
    return Escrow(tmp_path)


def test_keys_come_back_from_the_deposit_alone(escrow):
    assert escrow.write()["key_count"] == 2
    shutil.rmtree(escrow.scene.folder)
    scene = story.Scene(escrow.folder)
    scene.folder.joinpath("vault").mkdir(mode=0o700)
    escrow.deposit.rename(scene.vault_path)
    host = scene.machine("release")
    request = scene.ask(host, escrow.key_ids, owner="mail1")
    escrow.agents[0].approve(scene.vault_path, request, "mail1")
    with pytest.raises(QuorumNotReached):
        scene.recover(host, request, escrow.key_ids[0])
    escrow.agents[1].approve(scene.vault_path, request, "mail1")
    for number, key_id in enumerate(escrow.key_ids):
        assert scene.recover(host, request, key_id, f"{number}.key")["changed"]


def test_a_new_deposit_keeps_the_extended_attributes(escrow):
    escrow.write()
    os.setxattr(escrow.deposit, "user.backup", b"daily")
    escrow.archive("third.key")

    assert escrow.write()["key_count"] == 3
    assert os.getxattr(escrow.deposit, "user.backup") == b"daily"


def test_deposit_receipt_and_what_came_since(escrow, monkeypatch):
    assert escrow.write(check_mode=True)["changed"] and not escrow.deposit.exists()
    assert escrow.write()["changed"]
    verified = escrow.verify()
    assert verified["changed"] and verified["key_owners"] == ["mail1"] and verified["key_count"] == 2
    assert not escrow.verify()["changed"]
    kept = escrow.keep_receipt()
    assert kept["changed"] and kept["results"] == []
    assert not escrow.keep_receipt()["changed"]
    assert not escrow.write()["changed"], "nothing has changed since"
    later = times.now() + datetime.timedelta(days=1)
    monkeypatch.setattr(times, "now", lambda: later)
    third = escrow.archive("third.key")
    assert [row["key_id"] for row in escrow.keep_receipt()["results"]] == [third]
    with open_vault({"backend": "sqlite", "path": str(escrow.scene.vault_path)}, True) as vault:
        seen = vault_facts.read_vault(vault, ())
    (finding,) = archive_findings.find_outdated_deposits(seen.survey, later + datetime.timedelta(days=119))
    assert not finding.severity
    (finding,) = archive_findings.find_outdated_deposits(seen.survey, later + datetime.timedelta(days=120))
    assert finding.severity == "high"
    assert finding.kind.id == "KL035" and "1 key archived since, such as mail1:" in finding.detail
    assert escrow.write()["key_count"] == 3


def test_keys_that_are_not_in_the_deposit(escrow):
    """A destroyed key is in no deposit, and who cannot open a key is told so."""
    with open_vault({"backend": "sqlite", "path": str(escrow.scene.vault_path)}) as vault:
        destroyed_archives.mark(vault, escrow.key_ids[:1], "0" * 64)
        written = escrow.write()
        assert written["key_count"] == 2 and not written["warnings"], "marked, and not destroyed"
        (revision,) = records.read_revisions(vault, escrow.key_ids[:1])[escrow.key_ids[0]]
        vault.destroy(records.list_object_paths(revision))
    other = escrow.scene.machine("www1")
    escrow.scene.generate(other)
    escrow.scene.archive(other)
    written = escrow.write()
    assert written["key_count"] == 1
    assert "cannot decrypt 1 keys" in written["warnings"][0] and "www1:" in written["warnings"][0]


def test_a_changed_deposit_gets_no_receipt(escrow):
    escrow.write()
    with pytest.raises(SignatureInvalid):
        escrow.verify(depositor_certificate=(escrow.folder / "notary.pem").read_text())
    vault = open_vault({"backend": "sqlite", "path": str(escrow.deposit)})
    vault.create({f"shares/{'1' * 64}/{'2' * 64}": b"something else"})
    vault.close()
    with pytest.raises(DigestMismatch):
        escrow.verify()
    assert not (escrow.folder / "receipt").exists()


def test_what_is_no_deposit_is_not_replaced(escrow):
    escrow.deposit.write_text("a letter")
    with pytest.raises(OptionError):
        escrow.write()
    assert escrow.deposit.read_text() == "a letter"
    with pytest.raises(OptionError):
        escrow.write(dest=str(escrow.folder / "other.db"), group="nobody")
    assert not list(escrow.folder.glob("other*"))


def test_a_deposit_reads_as_whole(escrow):
    escrow.write()
    rows = escrow.notary.run("key_archive_info")["results"]
    assert len(rows) == 2 and not any(row.get("problems") for row in rows)


def test_no_deposit_is_missing_in_the_log(escrow, monkeypatch):
    """A run that ends right after the deposit has taken its place; the next one finds nothing to do."""
    replace = os.replace

    def replace_and_end(*arguments):
        replace(*arguments)
        raise KeyboardInterrupt

    with monkeypatch.context() as patched:
        patched.setattr(os, "replace", replace_and_end)
        with pytest.raises(KeyboardInterrupt):
            escrow.write()
    assert not escrow.write()["changed"]
    events = escrow.machine.run("lifecycle_log_info")["events"]
    assert [event["action"] for event in events].count("deposit") == 1


def test_the_owner_learns_what_the_agency_has_done(escrow):
    """The agency's approvals and its log come into the owner's vault, by one event."""
    escrow.write()
    request = story.Scene(escrow.folder).ask(escrow.notary, escrow.key_ids, owner="mail1")
    for agent in escrow.agents:
        agent.approve(escrow.deposit, request, "mail1")
    merged = escrow.machine.run("vault_merge", copy=str(escrow.deposit))
    assert [(row["agent"], row["statements"]) for row in merged["results"]] == [("notary-1", 2), ("notary-2", 2)]
    assert not escrow.machine.run("vault_merge", copy=str(escrow.deposit))["changed"]
    log = escrow.machine.run("lifecycle_log_info")
    assert log["valid"] and [event["action"] for event in log["events"]][-1] == "merge"
    with open_vault({"backend": "sqlite", "path": str(escrow.scene.vault_path)}, True) as vault:
        (path,) = vault.list("deposits/log/")
        events = json.loads(vault.read([path])[path])["events"]
    told = [json.loads(base64.b64decode(event))["action"] for event in events]
    assert told == ["deposit", "request", "approve", "approve"]


def test_lifts_and_holds_are_in_the_deposit(escrow):
    """A key that was frozen comes back from the deposit when the agency's agents have lifted that for the owner."""
    first, second = escrow.key_ids
    with open_vault({"backend": "sqlite", "path": str(escrow.scene.vault_path)}) as vault:
        freezes.freeze(vault, first, "a test")
        freeze_id = freeze_standing.find_frozen(vault, [first])[first].freeze_id
    escrow.write()
    for agent in escrow.agents:
        agent.lift(escrow.scene.vault_path, first, freeze_id)
    assert escrow.write()["changed"] and not escrow.write()["changed"]
    escrow.machine.run("key_hold", keys=[second], reason="a lawsuit")
    assert escrow.write()["changed"]
    assert escrow.verify()["changed"]
    with open_vault({"backend": "sqlite", "path": str(escrow.deposit)}, True) as deposit:
        assert decisions.find_held(deposit, escrow.key_ids) == {second: ["a lawsuit"]}
    scene = story.Scene(escrow.folder)
    scene.folder.joinpath("vault").mkdir(mode=0o700)
    escrow.deposit.rename(scene.vault_path)
    host = scene.machine("release")
    request = scene.ask(host, [first], owner="mail1")
    for agent in escrow.agents:
        agent.approve(scene.vault_path, request, "mail1")
    assert scene.recover(host, request, first)["changed"]
