# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The playbooks status and audit report damage to a real vault alike with a warm cache, without one, and unscanned."""

from __future__ import annotations

import base64
import json
import shutil
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from simulation.clock import Clock
from simulation.world import World
from vaults.openbao_cluster import Cluster
from vaults.openbao_fleet import ServerFleet, read_key_id
from vaults.openbao_scans import forbid_scans, list_cache_files, list_scans, read_cache, record_requests
from vaults.openbao_snapshot import bao

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths, record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import finding_kinds as kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records

pytestmark = pytest.mark.full


@dataclass
class Reports:
    """The complete results of both playbooks. ``requests`` has what they sent to the server."""

    status: dict
    audit: dict
    successes: tuple[bool, bool]
    requests: list[str] = field(compare=False)

    def list_findings(self, subject: str) -> set[str]:
        """Return the IDs of the audit's findings that name a key or a path."""
        return {row["id"] for row in self.audit["findings"] if subject in json.dumps(row)}

    def list_read_paths(self) -> set[str]:
        """Return the objects that were read, except the locations, which the search on each host reads itself."""
        read_paths = {path.removeprefix("data/") for path in self.requests if path.startswith("data/")}
        return {path for path in read_paths if not path.startswith(paths.LOCATIONS)}


class Site:
    """A fleet with one controller, whose cache is kept from one report to the next."""

    def __init__(self, fleet: ServerFleet) -> None:
        self.fleet = fleet
        self.state_home = Path(fleet.world.build_environment()["XDG_STATE_HOME"])
        self.results = fleet.world.desk / "results"
        self.results.mkdir(mode=0o700)

    def add_keys(self, host_count: int) -> list[str]:
        """Provision hosts with two decryption keys each, and return the IDs of these keys."""
        hosts = [self.fleet.world.add_host("mail", "backup") for _host in range(host_count)]
        self.fleet.succeed("archiver", "provision")
        return [read_key_id(item) for host in hosts for item in host.items.values()]

    def prove_keys(self) -> None:
        for agent in self.fleet.world.office.list_current():
            agent.files.prove(self.fleet.world.vault_path, vault=self.fleet.server.log_in(agent.name))

    def change(self, method: str, path: str, data: dict | None = None) -> dict:
        """Send a request as the server's administrator."""
        return self.fleet.cluster.root(method, f"keyops/{path}", data)

    def read(self, path: str) -> bytes:
        return base64.b64decode(self.change("GET", f"data/{path}")["data"]["data"]["content"])

    def overwrite(self, path: str, content: bytes) -> None:
        body = {"data": {"content": base64.b64encode(content).decode()}, "options": {"cas": 1}}
        assert self.change("POST", f"data/{path}", body)

    def list_objects(self, key_id: str, prefix: str) -> list[str]:
        """Return the paths of a key's sealed key, or of its shares."""
        revision = record.parse(self.read(paths.record(key_id, 1)))
        return sorted(path for path in records.list_object_paths(revision) if path.startswith(prefix))

    def list_paths(self, prefix: str) -> list[str]:
        return [prefix + name for name in self.change("LIST", f"metadata/{prefix}")["data"]["keys"]]

    def report(self) -> Reports:
        status_file = self.results / "status.json"
        audit_file = self.results / "audit/audit.json"
        status_file.unlink(missing_ok=True)
        audit_file.unlink(missing_ok=True)
        with record_requests() as requests:
            status = self.fleet.play("auditor", "status", keyops_status_file=str(status_file))
            audit = self.fleet.play("auditor", "audit", keyops_audit_dir=str(audit_file.parent))
        assert status_file.exists() and audit_file.exists(), status.message + audit.message
        successes = (status.succeeded, audit.succeeded)
        return Reports(json.loads(status_file.read_text()), json.loads(audit_file.read_text()), successes, requests)

    def report_in_three_ways(self) -> Reports:
        """Assert that neither the cache nor the scan changes a result, and return the reports from the warm cache."""
        directories = (self.state_home, self.results)
        for directory in directories:
            shutil.copytree(directory, f"{directory}.saved")

        def reset_controller() -> None:
            for directory in directories:
                shutil.rmtree(directory)
                shutil.copytree(f"{directory}.saved", directory)

        with forbid_scans(self.fleet.cluster, "auditor"):
            unscanned = self.report()
        reset_controller()
        (cache_file,) = list_cache_files(self.state_home)
        cache_file.unlink()
        cold = self.report()
        reset_controller()
        warm = self.report()
        for directory in directories:
            shutil.rmtree(f"{directory}.saved")

        assert warm.status == cold.status == unscanned.status
        assert warm.audit == cold.audit == unscanned.audit
        assert warm.successes == cold.successes == unscanned.successes
        assert set(list_scans(unscanned.requests)) == {"detailed-metadata/events/"}
        assert warm.list_read_paths() < cold.list_read_paths()
        assert len(warm.requests) < len(cold.requests) < len(unscanned.requests)
        return warm


@pytest.fixture(name="site")
def _site(tmp_path: Path) -> Iterator[Site]:
    clock = Clock()
    with Cluster(tmp_path / "cluster", 1) as cluster, clock.install():
        yield Site(ServerFleet(World(tmp_path, clock), cluster))


def test_damaged_objects_and_a_truncated_log_are_reported_with_a_warm_cache(site: Site) -> None:
    deleted, destroyed, without_shares, purged, overwritten, intact = site.add_keys(3)
    site.prove_keys()
    before = site.report()
    assert before.successes[0]
    cached = read_cache(site.state_home)
    assert {paths.record(purged, 1), paths.record(overwritten, 1), *site.list_paths(paths.EVENTS)} <= cached.keys()

    site.change("DELETE", f"data/{site.list_objects(deleted, paths.SEALED_KEYS)[0]}")
    site.change("POST", f"destroy/{site.list_objects(destroyed, paths.SEALED_KEYS)[0]}", {"versions": [1]})
    first_share, second_share, _third_share = site.list_objects(without_shares, paths.SHARES)
    site.change("DELETE", f"data/{first_share}")
    site.change("POST", f"destroy/{second_share}", {"versions": [1]})
    (orphan,) = site.list_objects(purged, paths.SEALED_KEYS)
    for path in site.list_paths(paths.records_of(purged)):
        site.change("DELETE", f"metadata/{path}")
    overwritten_paths = site.list_paths(paths.records_of(overwritten))
    for path in overwritten_paths:
        site.overwrite(path, b"{}")
    # The auditor may scan this prefix, but not list it.
    site.change("POST", "data/places/Note", {"data": {"content": ""}, "options": {"cas": 0}})

    damaged = site.report_in_three_ways()

    assert damaged.successes == (False, False)
    assert [row["key_id"] for row in damaged.status["keys"] if row["recoverable"]] == [intact]
    for key_id in (deleted, destroyed, without_shares):
        assert kinds.ARCHIVE_INCOMPLETE.id in damaged.list_findings(key_id)
    assert kinds.VAULT_ORPHAN.id in damaged.list_findings(orphan)
    assert kinds.RECORD_UNSOUND.id in damaged.list_findings(overwritten)
    assert damaged.list_findings(intact) == before.list_findings(intact)
    last_event = site.list_paths(paths.EVENTS)[-1]
    assert damaged.list_read_paths() & cached.keys() == {*overwritten_paths, last_event}
    assert not [path for path in damaged.requests if intact in path]
    assert not damaged.status["stale"]

    for path in site.list_paths(paths.EVENTS)[-2:]:
        site.change("DELETE", f"metadata/{path}")

    truncated = site.report_in_three_ways()

    assert truncated.status["stale"]
    assert kinds.LOG_WENT_BACK.id in truncated.list_findings(paths.EVENTS)


def test_a_restored_snapshot_is_reported_although_new_objects_have_the_cached_paths(site: Site, tmp_path: Path) -> None:
    world = site.fleet.world
    kept_ids = site.add_keys(1)
    site.prove_keys()
    snapshot = tmp_path / "snapshot"
    bao(site.fleet.cluster, "operator", "raft", "snapshot", "save", str(snapshot))
    kept_events = site.list_paths(paths.EVENTS)
    site.fleet.succeed("restorer", "hold", keyops_decision_keys=kept_ids[:1], keyops_reason="a lost lawsuit")
    lost_ids = site.add_keys(1)
    assert not site.report().status["stale"]
    cached = read_cache(site.state_home)
    lost_events = site.list_paths(paths.EVENTS)[len(kept_events) :]

    site.fleet.restore(snapshot)
    world.controller = "second"  # It has never seen the lost events.
    unaffected_hosts = world.hosts[:1]
    all_hosts, world.hosts = world.hosts, unaffected_hosts
    site.fleet.succeed("restorer", "hold", keyops_decision_keys=kept_ids[:1], keyops_reason="a new lawsuit")
    new_ids = site.add_keys(1)
    world.hosts = [*all_hosts, world.hosts[-1]]
    world.controller = "first"
    reused = {*lost_events, *(path for path in cached if path.startswith(paths.HOLDS))}
    assert len(reused) > len(lost_events) and all(site.read(path) != cached[path] for path in reused)

    restored = site.report_in_three_ways()

    assert restored.successes == (False, False)
    assert restored.status["stale"]
    assert kinds.LOG_WENT_BACK.id in restored.list_findings(paths.EVENTS)
    assert {row["key_id"] for row in restored.status["keys"]} == {*kept_ids, *new_ids}
    assert all(restored.list_findings(key_id) for key_id in lost_ids)
    assert "a new lawsuit" in json.dumps(restored.status) and "a lost lawsuit" not in json.dumps(restored.status)
    assert restored.list_read_paths() & cached.keys() == reused
