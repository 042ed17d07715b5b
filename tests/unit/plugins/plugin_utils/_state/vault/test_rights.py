# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Processes whose credential may not do everything (roles/vault): they do without, or say that they cannot."""

from __future__ import annotations

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive import confirmed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_archive_info
from ansible_collections.keyops.lifecycle.tests.unit.plugins.plugin_utils.memory_vault import MemoryVault

KEY = "5" * 64
OLD, NEW, OTHER = "1" * 64, "2" * 64, "3" * 64


class Restricted(MemoryVault):
    """A vault that forbids ``reading`` and ``asking`` below prefixes."""

    def __init__(self, full: MemoryVault, reading: tuple = (), asking: tuple = ()) -> None:
        self.__dict__.update(full.__dict__)
        self.reading, self.asking = reading, asking

    def _read(self, paths):
        self._check(paths, self.reading)
        return super()._read(paths)

    def _exists(self, paths):
        self._check(paths, self.asking)
        return super()._exists(paths)

    def _check(self, names, prefixes):
        if prefixes and any(name.startswith(prefixes) for name in names):
            raise VaultForbidden("the policy does not let this credential")


def record_with(agents: list[tuple[str, str]], certificate: bytes = b"") -> records.Record:
    """A record of one group of these (name, agent ID); shares are named after the agents' IDs."""
    recorded = tuple(
        records.RecordedAgent(name, agent_id, certificate, certificate, "0" * 64, agent_id) for name, agent_id in agents
    )
    group = RecordedGroup("g", 1, "0" * 32, recorded)
    facts = dict.fromkeys(("key_owner", "usage", "algorithm", "host", "place", "created"), "x")
    return records.Record(key_id=KEY, number=1, public_key=b"", sealed_key="4" * 64, groups=(group,), **facts)


def filled(agents: list[tuple[str, str]]) -> MemoryVault:
    vault = MemoryVault()
    shares = {paths.share(agent_id, agent_id): agent_id.encode() for dummy, agent_id in agents}
    vault.create({"sealed/" + "4" * 64: b"sealed", **shares})
    return vault


def test_an_archiver_that_may_not_compare_asks_whether_everything_is_there(tmp_path):
    agents = [("carol", OLD)]
    story.create_key_and_certificate(
        tmp_path / "key", tmp_path / "certificate", "carol", "EC:P-256", "digitalSignature"
    )
    revisions = [record_with(agents, host_side.openssl("x509", "-in", tmp_path / "certificate", "-outform", "DER"))]
    archiver = Restricted(filled(agents), reading=("sealed/", "shares/"))
    assert set(confirmed_archives.read(archiver, [KEY], {KEY: revisions}).revisions) == {(KEY, revisions[0].sealed_key)}
    assert (
        set(confirmed_archives.read(Restricted(MemoryVault(), reading=("sealed/",)), [KEY], {KEY: revisions}).revisions)
        == set()
    )
    # Who may read them compares: these are not what their names say.
    assert set(confirmed_archives.read(filled(agents), [KEY], {KEY: revisions}).revisions) == set()


def test_an_agent_gets_its_own_shares_past_those_that_are_anothers():
    agents = [("carol", OLD), ("carol", NEW), ("dave", OTHER)]
    revisions = [record_with(agents)]
    agent = Restricted(filled(agents), reading=(f"shares/{OLD}/", f"shares/{OTHER}/"))
    assert set(vault_contents._fetch_shares(agent, revisions, "carol")) == {NEW}
    assert vault_contents._fetch_shares(agent, revisions, "nobody") == {}
    with pytest.raises(VaultForbidden):
        vault_contents._fetch_shares(agent, revisions, "dave")


def test_a_restorer_does_not_know_the_signing_register():
    def call(*_arguments, **_keywords):
        raise AssertionError("nothing runs on a host")

    def looked_up(vault: Vault) -> object:
        params = {"keys": [{"key_id": KEY}], "request_id": None, "key_owner": None, "limit": None, "after": None}
        task = ControllerTask(params, vault, False, "localhost", "ops", call)
        return key_archive_info.run(task)["results"][0]["registered_as_signing"]

    assert looked_up(Restricted(MemoryVault(), asking=("signing/",))) is None
    assert looked_up(MemoryVault()) is False
