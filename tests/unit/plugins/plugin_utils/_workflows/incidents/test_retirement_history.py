# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A retirement reads the vault's history once, and removes and revokes what release 1.6.0 did."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from collections import Counter
from itertools import takewhile
from pathlib import Path
from unittest import mock

import pytest
from faults import outside
from luks import archived_disks
from plays import local_play
from rotation.removal_site import Site

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import key_movements, location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import key_holders
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

STEPS = {"check": {}, "begin": {"record": True}, "list": {}, "record": {"record": True}, "finish": {"finish": True}}
#: That release wrote a serial number, which has 40 digits here, with whole bytes.
LEADING_ZERO = re.compile(r"\b0(?=[0-9a-f]{39}\b)")
REMEDY_START = re.compile(r"\. (?:Remedy: |Have the missing|Unless it is)")
RELEASE_1_6_0 = "d16da9f"
RUN_STEPS = """
import json, pathlib, sys
from plays import story
assert story.records.__file__.startswith(str(pathlib.Path.cwd()))
controller = story.Machine("controller", pathlib.Path.cwd(), pathlib.Path(sys.argv[1]))
controller.hosts = ["mail1", "mail2", "mail3"]
print(json.dumps([controller.run("host_retirement", **options) for options in json.load(sys.stdin)]))
"""


class SiteWithHistory(Site):
    """``mail1`` has keys that are current, replaced, exported, removed, shared, unnoted and falsely claimed."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        scene = self.firm.scene
        self.firm.controller.hosts = ["mail1", "mail2", "mail3"]
        self.export(self._add_certified("exported", "key_agreement"))
        (directory / "owner.p12").unlink()
        self._add_certified("removed", "signature")
        kept, self.keys = self.keys[:-1], self.keys[-1:]
        self.remove_alone()
        self.keys = kept
        self._add_certified("www", "signature")
        self.rotate(outside.key_id(Path(self._add_certified("mail", "key_agreement")["key"])))
        self.end_retention()
        scene.generate(self.host, "keys/unnoted.key", "signature")

        self.firm.archive("mail3")
        shutil.copy(directory / "mail3/mail.key", self.key_dir / "shared.key")
        scene.archive(self.host, "keys/shared.key", key_owner="owner", recovery_groups=self.firm.groups())
        claimed = self.firm.archive("mail2")
        with self.open_vault() as vault:
            location_notes.record_changes(vault, "mail1", {"/claimed.key": claimed}, {})

    def _add_certified(self, name: str, usage: str) -> dict:
        item = self.declare(name, usage)
        self.provision()
        item["certificate"] = str(self.key_dir / f"{name}.pem")
        key_usage = "digitalSignature" if usage == "signature" else "keyAgreement"
        self.certify(item["key"], Path(item["certificate"]), key_usage)
        self.provision()
        return item

    def list_steps(self, host: str = "mail1", **options: object) -> list[dict]:
        """Return the module's options for each step."""
        common = {"host": host, "reason": "replaced", "recovery_groups": self.firm.groups(), **options}
        return [common | step_options for step_options in STEPS.values()]

    def run_steps(self, steps: list[dict]) -> list[dict]:
        """Run the steps as the playbook does, but revoke and remove nothing between them."""
        run = self.firm.controller.run
        return [run("host_retirement", _playbook_step=name, **options) for name, options in zip(STEPS, steps)]


@pytest.fixture
def site(tmp_path: Path) -> SiteWithHistory:
    return SiteWithHistory(tmp_path)


@pytest.fixture
def requests(monkeypatch) -> Counter[str]:
    """How often the vault was asked for each path. On a server, each is a request."""
    counts: Counter[str] = Counter()

    def count(method):
        def counted(vault, asked):
            counts.update(asked)
            return method(vault, asked)

        return counted

    for name in ("_read", "_exists"):
        monkeypatch.setattr(SqliteVault, name, count(getattr(SqliteVault, name)))
    return counts


def test_a_foreign_key_costs_one_read_of_its_objects(site, requests):
    steps = site.list_steps(check_mode=True)
    requests.clear()
    expected = site.run_steps(steps)
    before = requests.total()

    scene = site.firm.scene
    foreign = [site.firm.archive(f"other{number}") for number in range(5)]
    foreign += [scene.generate(scene.machine(f"other{number}"), "sign.key", "signature") for number in range(5)]
    requests.clear()

    assert site.run_steps(steps) == expected
    assert requests.total() - before <= 6 * len(foreign)
    assert {count for path, count in requests.items() if path.split("/")[1] in foreign} == {1}


@pytest.mark.parametrize("check_mode", [False, True])
def test_more_keys_cost_a_server_no_more_listings(site, monkeypatch, check_mode):
    monkeypatch.setattr(SqliteVault, "is_remote", True)
    options = site.list_steps(check_mode=check_mode)[0]

    def count_listings() -> int:
        with mock.patch.object(SqliteVault, "_list", autospec=True, side_effect=SqliteVault._list) as listing:
            site.firm.controller.run("host_retirement", **options)
        return listing.call_count

    def add_keys(numbers: range) -> None:
        for number in numbers:
            site.firm.scene.generate(site.host, f"keys/more{number}.key", "signature")

    add_keys(range(4))  # fewer keys are looked up one by one
    before = count_listings()
    add_keys(range(4, 10))

    assert count_listings() == before


def add_indexed_hosts(site: Site, count: int) -> None:
    site.firm.controller.hosts = ["mail1", "mail2", "mail3", *(f"idle{number}" for number in range(count))]
    with site.open_vault() as vault:
        key_holders.index_hosts(vault, site.firm.controller.hosts)


def test_an_indexed_host_without_the_keys_costs_no_request(site, requests):
    steps = site.list_steps(check_mode=True, found=site.search(), state_dir=str(site.directory / "state"))
    expected = site.run_steps(steps)

    totals = []
    for count in (10, 100):
        add_indexed_hosts(site, count)
        requests.clear()
        assert site.run_steps(steps) == expected
        totals.append(requests.total())

    assert totals[1] - totals[0] <= 2 * len(STEPS)  # the second list of indexed hosts


@pytest.mark.parametrize("damaged", ["record", "holder note"])
def test_a_damaged_object_hides_no_holder(site, damaged):
    add_indexed_hosts(site, 10)
    key_id = outside.key_id(site.key_dir / "mail.key")
    hosts = site.firm.controller.hosts
    with site.open_vault() as vault:
        assert key_holders.select_possible(vault, [key_id], hosts) == {"mail1"}
        build_path = paths.record if damaged == "record" else paths.key_holder
        numbered.add(vault, build_path, {key_id: lambda _number: b"damaged"})
        assert key_holders.select_possible(vault, [key_id], hosts) == set(hosts)


def test_a_later_step_sees_what_another_run_has_logged(site):
    check = site.list_steps()[0]
    assert site.firm.controller.run("host_retirement", _playbook_step="check", **check)["to_revoke"]
    site.export(site.keys[-1])

    result = site.firm.controller.run("host_retirement", _playbook_step="list", **check)

    assert result == site.firm.controller.run("host_retirement", **check)
    assert sum("exported or delivered" in line for line in result["lines"]) == 2


def test_the_index_forgets_the_events_that_a_restore_has_dropped(site):
    backup = site.back_up()
    site.export(site.keys[-1])
    with site.open_vault() as vault:
        history = HistoryIndex(vault)
        assert len(history.read_movements(["mail1"]).exported) == 2
    site.restore(backup)

    with site.open_vault() as vault:
        movements = HistoryIndex(vault, history.sections).read_movements(["mail1"])
        assert movements == key_movements.read(vault, ["mail1"])
    assert len(movements.exported) == 1


def test_a_full_disk_on_the_controller_stops_no_step(site):
    steps = site.list_steps(check_mode=True)
    expected = [result["to_revoke"] for result in site.run_steps(steps)]
    with mock.patch.object(run_files, "write", side_effect=StateError("no space")):
        assert [result["to_revoke"] for result in site.run_steps(steps)] == expected


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The code of release 1.6.0, from the Git history."""
    directory = tmp_path_factory.mktemp("release") / "ansible_collections/keyops/lifecycle"
    directory.mkdir(parents=True)
    command = ["git", "-C", local_play.CHECKOUT, "archive", RELEASE_1_6_0]
    archive = subprocess.run(command, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory


def drop_location_notes(site: Site) -> None:
    """Leave the vault without the notes and indexes of keys' locations, which the first releases did not write."""
    source = site.back_up()
    site.firm.path.unlink()
    with SqliteVault(str(source)) as complete, site.open_vault() as vault:
        for prefix in paths.PREFIXES:
            if f"{prefix}/" != paths.LOCATIONS:
                vault.create(complete.read(complete.list(f"{prefix}/")))


@pytest.mark.full
@pytest.mark.parametrize(
    "situation", ["searched", "gone", "no groups", "lost quorum", "banned", "no notes", "sharer", "disk", "several"]
)
def test_removals_and_revocations_are_those_of_release_1_6_0(site, release, situation):
    archived_disks.add_key({"backend": "sqlite", "path": str(site.firm.path)}, site.firm.groups())
    options = {"host": {"sharer": "mail3", "disk": "db1", "several": "mail1,mail3"}.get(situation, "mail1")}
    if situation == "no groups":
        options["recovery_groups"] = []
    if situation == "lost quorum":
        site.lose_quorum()
    if situation == "banned":
        site.compromise(key_ids=[outside.key_id(site.key_dir / "www.key")])
    if situation == "no notes":
        drop_location_notes(site)
    if situation in ("searched", "banned", "no notes"):
        options.update(found=site.search(), state_dir=str(site.directory / "state"))
    steps = site.list_steps(**options)

    backup = site.back_up()
    environment = {"PYTHONPATH": f"{release.parents[2]}:{release}/tests/lib", "XDG_STATE_HOME": f"{backup}.state"}
    released = subprocess.run(
        [sys.executable, "-c", RUN_STEPS, site.firm.path],
        input=json.dumps(steps).encode(),
        cwd=release,
        env=os.environ | environment,
        stdout=subprocess.PIPE,
        check=True,
    )
    site.restore(backup)

    expected_results = json.loads(LEADING_ZERO.sub("", released.stdout.decode()))
    assert expected_results[-1]["lines"] or situation == "sharer"
    for result, expected in zip(site.run_steps(steps), expected_results, strict=True):
        # These headings are new since that release.
        result["lines"] = list(takewhile(lambda line: not line.startswith(("Left to do:", "Advice")), result["lines"]))
        for report in (result, expected):  # the remedies have changed
            report["lines"] = [REMEDY_START.split(line)[0] for line in report["lines"]]
        for name, value in expected.items():
            assert result[name] == value
