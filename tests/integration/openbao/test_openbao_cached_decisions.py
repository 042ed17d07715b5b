# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""On a real server, the controller's cache holds no ciphertext, and nothing irreversible rests on it."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import sqlite3
from functools import partial
from pathlib import Path

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer
from cryptography.hazmat.primitives import serialization
from plays import story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server
from vaults.openbao_scans import list_cache_files, list_scans, read_cache, record_requests

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    retired_revisions,
    signing_register,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

pytestmark = pytest.mark.full

#: The DER of the content type of sealed keys and shares.
AUTH_ENVELOPED_DATA = bytes.fromhex("060b2a864886f70d0109100117")


class Site:
    """A company whose vault is on a server. Each module runs with the credential of its duty, and letters are files."""

    def __init__(self, firm: Firm, cluster: Cluster, server: Server) -> None:
        self.firm = firm
        self.cluster = cluster
        self.server = server
        self.state_home = firm.directory / "state"
        self.logins = {duty: server.log_in(duty) for duty in ("archiver", "restorer", "auditor", "migrator")}
        self.officer = Officer(firm)
        self.officer.options = {"vault": self.logins["migrator"], "letters_dir": str(self.officer.inbox.parent)}

    def archive(self, name: str) -> str:
        host = self.firm.scene.machine(name)
        if name not in self.firm.key_ids:
            self.firm.key_ids[name] = self.firm.scene.generate(host)
        self.firm.scene.archive(host, recovery_groups=self.firm.groups(), vault=self.logins["archiver"])
        return self.firm.key_ids[name]

    def read_status(self, **options: object) -> dict:
        return self.firm.read_status(vault=self.logins["auditor"], **options)

    def audit(self, **options: object) -> dict:
        options |= {"gathered": {}, "recovery_groups": self.firm.groups(), "weak_keys": "off", "respond": True}
        return self.firm.controller.run("fleet_audit", vault=self.logins["auditor"], **options)["audit"]

    def run_with_destroyer(self) -> dict:
        """Run recovery_agents as its action does, which opens ``destroyer_vault``."""
        with open_vault(self.server.log_in("destroyer")) as destroyer, pytest.MonkeyPatch.context() as patch:
            patch.setattr(story, "ControllerTask", partial(story.ControllerTask, vaults={"destroyer_vault": destroyer}))
            return self.officer.run()

    def read_objects(self, *prefixes: str) -> dict[str, bytes]:
        with open_vault(self.logins["migrator"], True) as vault:
            return vault.read(path for prefix in prefixes for path in vault.list(prefix))

    def read_first_record(self, key_id: str) -> bytes:
        return self.read_objects(paths.records_of(key_id))[paths.record(key_id, 1)]

    def count_first_shares(self, key_id: str) -> int:
        share_paths = retired_revisions.list_share_paths([record.parse(self.read_first_record(key_id))])
        with open_vault(self.logins["auditor"], True) as vault:
            return len(stored_shares.find(vault, share_paths))

    def replace_object(self, path: str, content: bytes) -> None:
        """Give an object another content, as the server's administrator."""
        self.cluster.root("DELETE", f"keyops/metadata/{path}")
        assert self.cluster.root("POST", f"keyops/data/{path}", {"data": {"content": canonical.encode_base64(content)}})

    def plant(self, path: str, content: bytes) -> None:
        """Put a false content into the cache, with a valid digest for the version that the server has."""
        self.read_status()
        metadata = self.cluster.root("GET", f"keyops/data/{path}")["data"]["metadata"]
        digest = hashlib.sha256(f"{path}\n{metadata['version']} {metadata['created_time']}\n".encode() + content)
        (cache_file,) = list_cache_files(self.state_home)
        with contextlib.closing(sqlite3.connect(cache_file)) as database:
            update = "UPDATE contents SET content = ?, digest = ? WHERE path = ?"
            assert database.execute(update, (content, digest.digest(), path)).rowcount == 1
            database.commit()


@pytest.fixture(name="people", scope="module")
def _people(tmp_path_factory):
    return lost_quorum.enrol(tmp_path_factory.mktemp("people"))


@pytest.fixture(name="cluster", scope="module")
def _cluster(tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("cluster"), 1) as cluster:
        yield cluster


@pytest.fixture(name="server", scope="module")
def _server(cluster, people):
    return Server(cluster, [people["anna"], people["ben"]])


@pytest.fixture(name="site")
def _site(cluster, server, people, tmp_path, monkeypatch):
    """A company with an empty vault, and a controller without state."""
    cluster.root("DELETE", "sys/mounts/keyops")
    cluster.mount("keyops")
    site = Site(Firm(tmp_path, people), cluster, server)
    monkeypatch.setenv("XDG_STATE_HOME", str(site.state_home))
    return site


def name_missing_sealed_key(content: bytes) -> bytes:
    """Return a valid record that names a sealed key which no vault has."""
    return content.replace(record.parse(content).sealed_key.encode(), b"0" * 64)


def test_a_write_off_does_not_rest_on_the_cache(site):
    key_id = site.archive("mail1")
    path = paths.record(key_id, 1)
    false_record = name_missing_sealed_key(site.read_first_record(key_id))
    site.plant(path, false_record)
    assert not site.read_status()["keys"][key_id]["recoverable"]

    with pytest.raises(OptionError, match="each is recoverable"):
        site.officer.run(write_off=[key_id], reason="damaged")

    site.replace_object(path, false_record)
    site.officer.run(write_off=[key_id], reason="damaged")
    assert site.read_status()["status"]["counts"]["written_off"] == 1


def test_the_end_of_a_waiting_period_does_not_rest_on_the_cache(site, monkeypatch):
    clock = lost_quorum.Clock(monkeypatch)
    key_id = site.archive("mail1")
    site.firm.lose(anna="dora", ben="emil", carl="finn")
    site.officer.run()  # records the new group, which the archiver may not do
    site.archive("mail1")
    site.officer.finish()
    (retirement,) = site.read_status()["status"]["retirements"]
    path = paths.retirement_wait(retirement["id"])
    note = json.loads(site.read_objects(paths.DESTROYED)[path])
    site.plant(path, canonical.dumps({**note, "created": "2020-01-01T00:00:00Z"}))
    assert retirement["not_before"] and not site.read_status()["status"]["retirements"][0]["not_before"]

    site.run_with_destroyer()
    assert site.count_first_shares(key_id) == 3

    clock.advance(days=14)
    assert site.run_with_destroyer()["converged"]
    assert site.count_first_shares(key_id) == 0


def test_the_destruction_of_replaced_shares_does_not_rest_on_the_cache(site):
    """The cache hides that the record with the successor's share is damaged."""
    key_id = site.archive("mail1")
    site.firm.replace("office", "anna", "dora")
    (problem,) = site.officer.settle()["problems"]
    assert "Old shares can now be destroyed" in problem
    path = paths.record(key_id, 2)
    true_record = site.read_objects(paths.RECORDS)[path]
    site.replace_object(path, b"{}")
    site.plant(path, true_record)
    assert site.read_status()["not_recoverable"] == 0

    result = site.run_with_destroyer()
    assert site.count_first_shares(key_id) == 3
    assert not result["converged"]

    site.replace_object(path, true_record)
    assert site.run_with_destroyer()["converged"]
    assert site.count_first_shares(key_id) == 2


def test_a_freeze_does_not_rest_on_the_cache(site):
    key_id = site.archive("mail1")
    private_key = serialization.load_pem_private_key(Path(site.firm.directory, "mail1/mail.key").read_bytes(), None)
    entry = story.build_signing_entry(private_key, algorithm="ec-p256")
    with open_vault(site.logins["archiver"]) as vault:
        signing_register.register(vault, [entry])
    path = paths.signing_key(key_id)
    proven = site.read_objects(paths.SIGNING)[path]
    unproven = proven.replace(base64.b64encode(entry.proof), base64.b64encode(bytes(len(entry.proof))))
    site.replace_object(path, unproven)
    site.audit()
    site.plant(path, proven)
    assert [row["frozen"] for row in site.audit(check_mode=True)["responses"]] == [True]

    assert site.audit()["responses"] == []
    assert site.read_status()["keys"][key_id]["freeze_id"] is None

    site.replace_object(path, proven)
    assert [row["frozen"] for row in site.audit()["responses"]] == [True]
    assert site.read_status()["keys"][key_id]["freeze_id"]


def test_check_mode_neither_creates_nor_changes_the_cache(site):
    def run_in_check_mode() -> None:
        with record_requests() as requests:
            site.firm.controller.run("archive_status", True, vault=site.logins["auditor"], recovery_groups=groups)
            site.audit(check_mode=True)
            site.officer.run(check_mode=True)
        assert requests.count("detailed-metadata/events/") >= 3

    groups = site.firm.groups()
    site.archive("mail1")
    run_in_check_mode()
    assert not (site.state_home / "keyops-controller/contents").exists()

    site.read_status()
    site.archive("mail2")
    before = {path: path.read_bytes() for path in list_cache_files(site.state_home)}
    run_in_check_mode()
    assert before and {path: path.read_bytes() for path in list_cache_files(site.state_home)} == before


def recover(site: Site, name: str) -> None:
    """Delete a host's key, and recover it with the approvals of Anna and Ben."""
    scene = site.firm.scene
    host = scene.machine(name)
    key_id = site.firm.key_ids[name]
    (host.folder / "mail.key").unlink()
    request_id = scene.ask(host, [key_id], vault=site.logins["restorer"])
    for agent in ("anna", "ben"):
        site.firm.people[agent].approve(site.firm.path, request_id, name, vault=site.server.log_in(agent))
    assert scene.recover(host, request_id, key_id, vault=site.logins["restorer"])["changed"]


def has_ciphertext(content: bytes) -> bool:
    """Return whether an object has encrypted CMS content, as it is or in up to three layers of JSON and base64."""

    def search(value: object, depth: int) -> bool:
        if isinstance(value, dict):
            return search(list(value.values()), depth)
        if isinstance(value, list):
            return any(search(item, depth) for item in value)
        try:
            if isinstance(value, bytes):
                return AUTH_ENVELOPED_DATA in value or search(json.loads(value), depth)
            if isinstance(value, str) and depth:
                return search(base64.b64decode(value), depth - 1)
        except ValueError:
            return False  # This is neither JSON nor base64.
        return False

    return search(content, 3)


def test_the_cache_has_no_ciphertext_after_a_recovery_and_a_handover(site):
    site.archive("mail1")
    recover(site, "mail1")
    site.firm.replace("office", "anna", "pia")
    site.officer.settle()
    site.read_status()
    site.audit()

    stored = site.read_objects(*(f"{name}/" for name in paths.PREFIXES))
    encrypted = {path for path, content in stored.items() if has_ciphertext(content)}
    assert {path.partition("/")[0] for path in encrypted} >= {"sealed", "shares", "approvals"}
    cached = read_cache(site.state_home)
    assert cached.items() <= stored.items() and not encrypted & cached.keys()
    assert {path.partition("/")[0] for path in cached} == {"records", "events", "freezes", "places"}


def test_a_recovery_a_ban_and_the_verification_of_the_log_send_no_scan(site):
    """The duty migrator may scan every prefix."""
    key_id = site.archive("mail1")
    site.read_status()
    site.logins["restorer"] = site.logins["migrator"]

    with record_requests() as requests:
        recover(site, "mail1")
        assert site.firm.controller.run("lifecycle_log_info", vault=site.logins["auditor"])["valid"]
        ban = {"key_ids": [key_id], "reason": "stolen", "vault": site.logins["migrator"]}
        assert site.firm.controller.run("key_compromise", **ban)["changed"]

    assert not list_scans(requests)
    assert {f"data/{paths.record(key_id, 1)}", f"data/{paths.event(1)}"} <= set(requests)


@pytest.mark.parametrize("third_agent", ["carl", "pia"], ids=["classical", "post-quantum"])
def test_a_second_report_asks_nothing_for_each_key(site, third_agent):
    site.firm.members["office"] = ["anna", "ben", third_agent]
    key_ids = [site.archive(f"mail{number}") for number in range(3)]
    site.officer.finish()
    objects = site.read_objects(paths.SEALED_KEYS, paths.SHARES, paths.LAYERED_SHARES, paths.EVENTS)

    for run in (site.read_status, site.audit, site.officer.run, partial(site.officer.run, check_mode=True)):
        run()
        with record_requests() as requests:
            run()

        assert not [path for path in requests if any(key_id in path for key_id in key_ids)]
        asked = {path.partition("/")[2] for path in requests} & objects.keys()
        assert all(path.startswith(paths.EVENTS) for path in asked)


def test_a_retirement_finds_its_keys_in_the_cache_and_reads_only_those(site):
    retired, *others = [site.archive(f"mail{number}") for number in range(3)]
    site.firm.controller.hosts = ["mail0", "mail1", "mail2"]
    site.read_status()
    options = {"host": "mail0", "reason": "replaced", "recovery_groups": site.firm.groups()}

    with record_requests() as requests:
        site.firm.controller.run("host_retirement", vault=site.logins["migrator"], **options)

    assert f"data/{paths.record(retired, 1)}" in requests
    assert not [key_id for key_id in others if f"data/{paths.record(key_id, 1)}" in requests]


def test_a_layer_that_the_scan_lacks_is_added(site):
    site.firm.members["office"] = ["anna", "ben", "pia"]
    groups = site.firm.groups()
    del groups[0]["agents"][2]["post_quantum_certificate"]
    host = site.firm.scene.machine("mail1")
    site.firm.scene.generate(host)
    site.firm.scene.archive(host, recovery_groups=groups, vault=site.logins["archiver"])
    message = "Added the post-quantum layer to 1 share(s)."

    assert f"(check mode) {message}" in site.officer.run(check_mode=True)["lines"]
    assert not site.read_objects(paths.LAYERED_SHARES)
    assert message in site.officer.run()["lines"]
    assert len(site.read_objects(paths.LAYERED_SHARES)) == 1
