# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Each kind of key against each operation that can remove it, through the real playbooks.

The keys that exist are read from the files and from SoftHSM2's store, without the collection's code.
"""

from __future__ import annotations

import os
import re
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from plays import host_side
from simulation import pki, token_reader
from simulation.player import playbooks
from simulation.player.runs import Run

#: ``gone``: the run destroys the key. ``kept``: it succeeds, and the key stays. ``named``: it also says how to remove
#: the key. ``fails``: it fails, and the key stays.
TABLE = """
                   retire  rotate  absent  regenerate  expire  expendable  retire_waived  rotate_waived  compromise
ca                 named   named   gone    gone        named   named       gone           named          gone
ca_on_token        named   fails   gone    gone        fails   fails       gone           gone           gone
ca_by_certificate  named   named   gone    gone        named   named       gone           named          gone
ca_by_issuer       named   named   gone    gone        named   named       gone           named          gone
issuer_on_token    named   fails   gone    gone        fails   fails       gone           gone           gone
signing            gone    gone    gone    gone        gone    gone        gone           gone           gone
signing_on_token   gone    gone    gone    gone        gone    gone        gone           gone           gone
archived           gone    kept    gone    gone        gone    gone        gone           kept           gone
archived_on_token  gone    kept    gone    gone        gone    gone        gone           kept           gone
unarchived         fails   kept    fails   fails       fails   gone        gone           kept           fails
"""
_CA = {"purpose": "ca", "names": ["Root"], "issuer": "self_signed"}
_OPTIONS = {
    "ca": _CA,
    "ca_by_certificate": {"usage": "signature", "algorithm": "ed25519"},
    "ca_by_issuer": {"usage": "signature"},
    "issuer": {"usage": "signature"},
    "signing": {"usage": "signature"},
    "archived": {"usage": "key_agreement"},
    "unarchived": {"usage": "key_agreement", "archive": False},
}


class HostWithKey:
    """A provisioned host with one key of a kind. Its methods without arguments are the table's operations."""

    def __init__(self, simulation, kind):
        self.world = simulation.world
        self.host = self.world.add_host()
        self.item = {"key": f"{self.host.keys_dir}/one.key", "algorithm": "ec-p256", "issuer": False}
        self.item.update(_OPTIONS[kind.removesuffix("_on_token")])
        if kind.endswith("_on_token"):
            self.world.office.add_wrapping_keys()
            self.host.add_token()
            self.item.update(key=self.host.token.locate("one"), pin=token_reader.PIN)
        if "purpose" in self.item:
            self.item["certificate"] = f"{self.host.keys_dir}/one.pem"
        self.host.declare("one", self.item)
        self.run("provision")
        self.world.prove_once()
        (self.key_id,) = self.list_keys()

        if kind == "ca_by_certificate":
            extension = ("-addext", "keyUsage=keyCertSign")
            files = ("-key", self.item["key"], "-out", self.host.keys_dir / "root.pem")
            host_side.openssl("req", "-x509", "-subj", "/CN=Root", *extension, *files)
        if "issuer" in kind:
            authority = {"host": self.host.name, "key": self.item["key"], "certificate": "/srv/ca/root.pem"}
            self.world.add_host().variables["keyops_issuer"] = {"authority": authority}

    def list_keys(self):
        key_ids = set()
        for path in self.host.keys_dir.glob("*.key*"):
            key = serialization.load_pem_private_key(path.read_bytes(), None)
            key_ids.add(pki.compute_key_id(key.public_key()))
        if self.host.token:
            key_ids.update(found.key_id for found in self.host.token.read_objects() if found.private_key)
        return key_ids

    def play(self, playbook, check_mode=False, **variables):
        self.world.clock.advance(minutes=1)
        limit = self.host.name if playbook in ("provision", "rotate") else None
        with mock.patch.dict(os.environ, self.world.build_environment()):
            return playbooks.play(self.world.build_site(), Run(playbook, variables, limit, check_mode))

    def run(self, playbook, **variables):
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, outcome.message
        return outcome

    def store_empty_note(self, path):
        with closing(sqlite3.connect(self.world.vault_path, isolation_level=None)) as database:
            database.execute("INSERT INTO object(path, content) VALUES (?, ?)", [path, b"{}"])

    def run_printed_command(self, outcome):
        command = re.search(r"ansible-playbook keyops\.lifecycle\.(\w+)((?: -e \w+=\w+)+)", outcome.output)
        assert command, outcome.output
        return self.run(command[1], **dict(re.findall(r"(\w+)=(\w+)", command[2])))

    def absent(self):
        self.item["state"] = "absent"
        return self.play("provision")

    def regenerate(self):
        self.item["regenerate"] = "always"
        return self.play("provision")

    def rotate(self):
        return self.play("rotate", keyops_rotate_key_ids=[self.key_id])

    def rotate_waived(self):
        self.item["destroy_unarchived"] = True
        return self.rotate()

    def expire(self):
        self.rotate()
        self.world.clock.advance(days=2)
        return self.play("rotate", keyops_rotate_key_ids=[self.key_id], keyops_rotate_keep="1d")

    def expendable(self):
        self.item["old_keys"] = "expendable"
        return self.expire()

    def retire(self):
        return self.play("retire_host", keyops_host=self.host.name, keyops_reason="replaced")

    def retire_waived(self):
        self.item["destroy_unarchived"] = True
        return self.retire()

    def compromise(self):
        return self.play("compromise", keyops_compromised_keys=[self.key_id], keyops_reason="stolen")


def list_cells():
    operations, *rows = map(str.split, TABLE.strip().splitlines())
    for kind, *results in rows:
        for operation, result in zip(operations, results, strict=True):
            marks = [pytest.mark.needs("softhsm2")] if kind.endswith("_on_token") else []
            if operation not in ("retire", "rotate"):
                marks.append(pytest.mark.full)
            yield pytest.param(kind, operation, result, marks=marks)


@pytest.mark.parametrize(("kind", "operation", "result"), list(list_cells()))
def test_key_is_destroyed_only_for_a_reason(simulation, kind, operation, result):
    site = HostWithKey(simulation, kind)

    outcome = getattr(site, operation)()

    assert outcome.succeeded == (result != "fails"), outcome.message
    assert (site.key_id in site.list_keys()) == (result != "gone"), outcome.screen
    if result == "named":
        assert f"the key {site.key_id[:16]}" in outcome.screen
        assert ("destroy_unarchived: true" if operation == "retire" else "state: absent") in outcome.screen


@pytest.mark.parametrize(
    "kind",
    [
        "ca",
        pytest.param("ca_on_token", marks=pytest.mark.needs("softhsm2")),
        pytest.param("ca_by_certificate", marks=pytest.mark.full),
        pytest.param("ca_by_issuer", marks=pytest.mark.full),
        pytest.param("issuer_on_token", marks=[pytest.mark.full, pytest.mark.needs("softhsm2")]),
    ],
)
def test_banned_key_of_a_ca_stays_until_the_printed_command_names_it(simulation, kind):
    site = HostWithKey(simulation, kind)
    site.store_empty_note(f"freezes/ban/{site.key_id}")
    is_replaced = not kind.endswith("_on_token")

    for _night in range(2):
        outcome = site.play("rotate")
        assert outcome.succeeded == is_replaced, outcome.message
        assert f"keyops_compromised_keys={site.key_id}" in outcome.output
        assert site.key_id in site.list_keys()
        assert len(site.list_keys()) == (2 if is_replaced else 1)

    assert "is kept" not in site.run_printed_command(outcome).output
    (remaining,) = site.list_keys()
    assert remaining != site.key_id


@pytest.mark.full
@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("note", ["freezes/ban/{key_id}", "signing/reported/{digest}", "signing/revoked/{digest}"])
def test_note_does_not_use_the_waiver_of_a_ca_on_a_token(simulation, note):
    site = HostWithKey(simulation, "ca_on_token")
    site.item["destroy_unarchived"] = True
    certificate = x509.load_pem_x509_certificate(Path(site.item["certificate"]).read_bytes())
    site.store_empty_note(note.format(key_id=site.key_id, digest=certificate.fingerprint(hashes.SHA256()).hex()))

    assert not site.play("rotate", check_mode=True).succeeded
    outcome = site.play("rotate")
    assert not outcome.succeeded
    assert site.list_keys() == {site.key_id}

    site.run_printed_command(outcome)
    assert site.key_id not in site.list_keys()


@pytest.mark.full
def test_retirement_keeps_the_banned_key_of_a_ca(simulation):
    site = HostWithKey(simulation, "ca")
    site.store_empty_note(f"freezes/ban/{site.key_id}")

    assert "destroy_unarchived: true" in site.retire().screen
    assert site.list_keys() == {site.key_id}
    assert site.retire_waived().succeeded
    assert not site.list_keys()


@pytest.mark.full
def test_banned_successor_of_a_ca_stays_until_the_printed_command_names_it(simulation):
    site = HostWithKey(simulation, "ca")
    site.item["issuer"] = False  # the successor waits for its certificate
    site.rotate()
    (successor,) = site.list_keys() - {site.key_id}
    site.store_empty_note(f"freezes/ban/{successor}")
    site.item["issuer"] = "self_signed"

    outcome = site.play("rotate")
    assert successor in site.list_keys()

    site.run_printed_command(outcome)
    assert successor not in site.list_keys()
    assert site.key_id in site.list_keys()


def test_retirement_destroys_each_generation_of_a_ca_only_through_its_own_item(simulation):
    site = HostWithKey(simulation, "ca")
    site.rotate()
    site.run("audit")
    assert site.retire().succeeded
    assert len(site.list_keys()) == 2

    assert site.retire_waived().succeeded
    assert site.list_keys() == {site.key_id}

    old = {"key": f"{site.item['key']}.{site.key_id[:16]}", "usage": "certificate_signing", "destroy_unarchived": True}
    site.host.declare("old", old)
    assert site.retire().succeeded
    assert not site.list_keys()


def test_old_key_of_a_ca_is_removed_by_name(simulation):
    site = HostWithKey(simulation, "ca")
    site.rotate()
    remaining = site.list_keys() - {site.key_id}

    site.host.declare("old", {"key": f"{site.item['key']}.{site.key_id[:16]}", "state": "absent"})
    site.run("provision")

    assert site.list_keys() == remaining
    assert "is kept" not in site.run("rotate").screen


def test_rotate_names_the_key_of_a_ca_that_a_restored_directory_lacks(simulation, tmp_path):
    site = HostWithKey(simulation, "ca")
    backup = shutil.copytree(site.host.keys_dir, tmp_path / "backup")
    site.rotate()
    (lost_id,) = site.list_keys() - {site.key_id}
    shutil.rmtree(site.host.keys_dir)
    shutil.copytree(backup, site.host.keys_dir)

    assert f"the key {lost_id[:16]}... is lost" in site.run("rotate").screen


def test_retirement_revokes_an_intermediate_only_with_its_key(simulation):
    site = HostWithKey(simulation, "signing")
    issuing = {"key": f"{site.host.keys_dir}/issuing.key", "purpose": "ca", "names": ["Issuing"]}
    site.host.declare("issuing", issuing)
    site.run("provision")

    assert "Not revoked" in site.retire().screen
    assert Path(issuing["key"]).exists()

    moved = shutil.move(issuing["key"], site.world.directory)
    assert "may have been moved" in site.retire().screen

    shutil.move(moved, issuing["key"])
    issuing["state"] = "absent"
    assert "Not revoked" not in site.retire().screen
    assert not site.list_keys()


@pytest.mark.needs("softhsm2")
@pytest.mark.parametrize("check_mode", [True, False])
def test_switch_that_would_destroy_a_ca_is_refused_before_a_successor_exists(simulation, check_mode):
    site = HostWithKey(simulation, "ca_on_token")

    outcome = site.play("rotate", check_mode, keyops_rotate_key_ids=[site.key_id])

    assert "with another label" in outcome.message
    assert "RotationRefused" in outcome.output
    assert site.list_keys() == {site.key_id}
    site.run("rotate")


@pytest.mark.parametrize("origin", ["another program", "a key in use"])
def test_key_that_only_has_the_name_of_a_successor_is_not_discarded(simulation, origin):
    site = HostWithKey(simulation, "signing")
    successor = Path(f"{site.item['key']}.next")
    if origin == "another program":
        host_side.openssl("genpkey", "-algorithm", "ed25519", "-out", successor)
    else:
        other = {"key": f"{site.host.keys_dir}/other.key", "usage": "signature", "algorithm": "ec-p384"}
        site.host.declare("other", other)
        site.run("provision")
        shutil.move(other["key"], successor)
        other["state"] = "absent"

    assert "nothing proves that it is dispensable" in site.run("rotate").screen
    assert not site.compromise().succeeded
    assert successor.exists()

    site.host.declare("next", {"key": str(successor), "state": "absent"})
    site.play("provision")
    assert not successor.exists()


@pytest.mark.parametrize(
    ("agents", "refusal"),
    [("replaced", "today's agents cannot recover it"), ("invalid", "today's agents are unknown"), ("the same", None)],
)
def test_host_without_groups_removes_only_what_the_agents_of_the_inventory_can_recover(simulation, agents, refusal):
    site = HostWithKey(simulation, "archived")
    office = site.world.office
    if agents == "replaced":
        for name in office.members[:2]:
            office.replace(name)
    site.world.variables["keyops_recovery_groups"] = []
    groups = "{{ undefined_groups }}" if agents == "invalid" else office.build_groups()
    site.world.add_host().variables["keyops_recovery_groups"] = groups

    outcome = site.absent()
    assert outcome.succeeded if refusal is None else refusal in outcome.message
    assert (site.key_id in site.list_keys()) == bool(refusal)
