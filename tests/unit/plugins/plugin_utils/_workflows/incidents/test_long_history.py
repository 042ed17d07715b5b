# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A compromise bans a host's current keys first, reads the vault's history once, and bans what release 1.5.0 did."""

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

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import StateError, VaultError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_compromise import REPORTING_STEPS
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import token_users
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.history_index import HistoryIndex
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault

STEPS = ("ban", "search", "revoke", "report")
RELEASE_1_5_0 = "19c5962"
OTHER_HOLDERS = {"mail1": ["mail3"], "mail2": ["mail1"], "db1": []}
RUN_MODULE = """
import json, pathlib, sys
from plays import story
assert story.records.__file__.startswith(str(pathlib.Path.cwd()))
controller = story.Machine("controller", pathlib.Path.cwd(), pathlib.Path(sys.argv[1]))
print(json.dumps(controller.run("key_compromise", **json.load(sys.stdin))))
"""


class SiteWithHistory(Site):
    """``mail1`` has proven keys in every way, and falsely claims two keys of ``mail2``."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        scene = self.firm.scene
        self.declare()
        self.provision()
        former = self.generate()
        self.current = self.rotate(former)
        self.end_retention()
        unnoted = scene.generate(self.host, "sign.key", "signature")
        ca = scene.generate(self.host, "ca.key", "certificate_signing")
        scene.ask(self.host, [former], owner="owner")
        requester = outside.key_id(self.host.folder / "requester.key")

        shared = self.firm.archive("mail3")
        shutil.copy(directory / "mail3/mail.key", self.host.folder / "shared.key")
        scene.archive(self.host, "shared.key", key_owner="owner", recovery_groups=self.firm.groups())
        self.proven = {former, self.current, unnoted, ca, requester, shared}

        claimed_file = self.firm.archive("mail2")
        self.claimed_on_token = scene.generate(scene.machine("mail2"), "sign.key", "signature")
        with self.open_vault() as vault:
            location_notes.record_changes(vault, "mail1", {"/claimed.key": claimed_file}, {})
            token_users.record(vault, "mail1", {"pkcs11:token=ops;object=claimed": self.claimed_on_token})

    def add_unrelated_keys(self) -> list[str]:
        """Give another host keys, and return the paths of a record, a registration, a claim and a certificate."""
        archived = self.firm.archive("other")
        signing = self.firm.scene.generate(self.firm.scene.machine("other"), "sign.key", "signature")
        certificate = paths.known_certificate(canonical.hash_bytes(b"another certificate"))
        with self.open_vault() as vault:
            token_users.record(vault, "other", {"pkcs11:token=ops;object=other": signing})
            vault.create({certificate: b"{}"})
        return [paths.record(archived, 1), paths.signing_key(signing), paths.token_user(signing, 1), certificate]


@pytest.fixture
def site(tmp_path: Path) -> SiteWithHistory:
    return SiteWithHistory(tmp_path)


@pytest.fixture
def reads(monkeypatch) -> Counter[str]:
    """How often each path of the vault was read."""
    counts: Counter[str] = Counter()
    read = SqliteVault._read

    def read_counted(vault, asked):
        counts.update(asked)
        return read(vault, asked)

    monkeypatch.setattr(SqliteVault, "_read", read_counted)
    return counts


def list_banned(vault_path: Path) -> set[str]:
    with open_vault({"backend": "sqlite", "path": str(vault_path)}) as vault:
        return set(standing.list_banned(vault))


@pytest.mark.parametrize("check_mode", [False, True])
def test_all_steps_select_the_proven_keys_from_one_pass(site, reads, check_mode):
    unrelated = site.add_unrelated_keys()
    reads.clear()
    for step in STEPS:
        result = site.compromise(host="mail1", _playbook_step=step, check_mode=check_mode)
        assert set(result["key_ids"]) == site.proven
        assert site.claimed_on_token in " ".join(result["lines"])
    assert [reads[path] for path in unrelated] == [1] * len(unrelated)
    assert list_banned(site.firm.path) == (set() if check_mode else site.proven)


def test_current_keys_are_banned_although_the_pass_fails(site, reads):
    unrelated = site.add_unrelated_keys()
    reads.clear()
    with mock.patch.object(HistoryIndex, "_find", side_effect=VaultError("down")), pytest.raises(VaultError):
        site.compromise(host="mail1")
    assert reads.keys().isdisjoint(unrelated)
    assert {site.current} <= list_banned(site.firm.path) < site.proven
    with site.open_vault() as vault:
        assert standing.read_host(vault, "mail1").is_compromised

    assert site.compromise(host="mail1")["changed"]
    assert list_banned(site.firm.path) == site.proven


def test_a_stolen_key_needs_no_pass(site, reads):
    unrelated = site.add_unrelated_keys()
    reads.clear()
    assert site.compromise(key_ids=[site.current])["recoverable"] == [site.current]
    assert reads.keys().isdisjoint(unrelated)


def test_a_later_step_finds_a_key_that_another_run_has_added(site):
    site.compromise(host="mail1", _playbook_step="ban", check_mode=True)
    added = site.firm.scene.generate(site.host, "late.key", "signature")
    assert added in site.compromise(host="mail1", _playbook_step="search", check_mode=True)["key_ids"]


def test_a_full_disk_on_the_controller_stops_no_step(site):
    with mock.patch.object(run_files, "write", side_effect=StateError("no space")):
        for step in STEPS[:2]:
            assert set(site.compromise(host="mail1", _playbook_step=step)["key_ids"]) == site.proven


def test_without_groups_the_records_of_other_keys_reveal_a_stolen_agent(site):
    certificate = site.firm.people["anna"].folder / "signing.pem"
    result = site.firm.controller.run("key_compromise", certificate=str(certificate), reason="stolen")
    assert "anna" in " ".join(result["left"])


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The code of release 1.5.0, from the Git history."""
    directory = tmp_path_factory.mktemp("release") / "ansible_collections/keyops/lifecycle"
    directory.mkdir(parents=True)
    command = ["git", "-C", local_play.CHECKOUT, "archive", RELEASE_1_5_0]
    archive = subprocess.run(command, stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", directory], input=archive.stdout, check=True)
    return directory


def list_facts(result):
    """Return a result without what is left to do, because that release only warned of some of it."""
    facts = takewhile(lambda line: not line.startswith(("Left to do:", "Advice")), result["lines"])
    lines = [re.sub(r"docs/\S+\.md", "PAGE", line.partition(": the thief can decrypt")[0]) for line in facts]
    return {name: value for name, value in result.items() if name not in ("left", "remedies")} | {"lines": lines}


@pytest.mark.full
@pytest.mark.parametrize(("host", "has_groups"), [("mail1", True), ("mail1", False), ("mail2", True), ("db1", True)])
def test_bans_and_report_are_those_of_release_1_5_0(site, release, host, has_groups):
    archived_disks.add_key({"backend": "sqlite", "path": str(site.firm.path)}, site.firm.groups())
    options = {"host": host, "reason": "stolen", "recovery_groups": site.firm.groups() if has_groups else []}
    copy = site.back_up()
    environment = {"PYTHONPATH": f"{release.parents[2]}:{release}/tests/lib", "XDG_STATE_HOME": f"{copy}.state"}
    released = subprocess.run(
        [sys.executable, "-c", RUN_MODULE, copy],
        input=json.dumps(options).encode(),
        cwd=release,
        env=os.environ | environment,
        stdout=subprocess.PIPE,
        check=True,
    )
    expected = json.loads(released.stdout)
    assert expected["key_ids"]

    for step in STEPS:
        result = site.firm.controller.run("key_compromise", _playbook_step=step, **options)
        result = {name: value for name, value in result.items() if not name.startswith("_")}  # new since that release
        # The run has no inventory, and that release did not name the other hosts that the vault shows with these keys.
        named = re.findall(r"The inventory lacks (\w+)", "\n".join(result["lines"]))
        assert named == (OTHER_HOLDERS[host] if step in REPORTING_STEPS else [])
        assert list_facts(result) == list_facts({**expected, "changed": step == "ban"})
        assert list_banned(site.firm.path) == list_banned(copy)
