# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit, a compromise and a retirement see a declared key's successor and predecessors in every store."""

from __future__ import annotations

from pathlib import Path

import pytest
from guarded.bench import Bench
from harness.ordinary_user import drop_unreadable_ssh_findings
from plays import story
from stores.observed_stores import ID_DIGITS, Files, Tokens

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.filter.retired_keys import retired_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import TokenError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.locations.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.rotation import TokenRotation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.host_survey import reading


class Host:
    """A host with one declared key, on which the tasks of the playbooks run."""

    def __init__(self, store: Files, **options: object) -> None:
        self.store = store
        self.bench = store.bench
        self.item = {**store.item, "usage": "key_agreement", "algorithm": "ec-p256", **options}
        self.groups = {"recovery_groups": self.bench.firm.groups()}
        self.tokens: list[dict] = []
        self.near_keys = [self.item]

    def provision(self, **options: object) -> str:
        result = self.bench.succeed("provision", keys=[{**self.item, **options}], **self.bench.archiving)
        self.bench.firm.prove_once()
        return result["generated"]["results"][0]["key_id"]

    def rotate(self) -> str:
        """Generate the key and replace it; return the ID of the predecessor."""
        key_id = self.provision()
        self.bench.succeed("rotate", keys=[self.item], key_ids=[key_id], **self.bench.archiving)
        return key_id

    def add_successor(self, **options: object) -> str:
        return self.provision(key=KeyLocation.of_item(self.item).locate_successor(), **options)

    def search(self) -> dict:
        search = {"paths": [], "near_keys": self.near_keys, "contents": True}
        keys = key_options([self.item], "private_key_info")
        return self.bench.succeed("private_key_info", keys=keys, search=search, tokens=self.tokens)

    def list_roles(self) -> dict[str, str | None]:
        """Return what the survey takes each key for, by its short ID."""
        survey = reading.read_searched_host("mail1", self.search())
        return {key.key_id[:ID_DIGITS]: "in use" if key.is_named else key.kept_as for key in survey.keys}

    def audit(self, **options: object) -> set[tuple[str, str]]:
        """Return the ID and the key ID of each finding about the host."""
        facts = {"gathered": {"mail1": self.search()}, "declared": {"mail1": [self.item]}}
        findings = self.bench.succeed("fleet_audit", **facts, **self.groups, **options)["audit"]["findings"]
        return {(row["id"], row["key_id"]) for row in drop_unreadable_ssh_findings(findings) if row["host"] == "mail1"}

    def report_theft(self, key_id: str) -> dict:
        searched = {"fleet": ["mail1"], "found": {"mail1": self.search()}}
        return self.bench.succeed("key_compromise", reason="stolen", key_ids=[key_id], **searched, **self.groups)

    def check_retirement(self) -> dict:
        options = {"host": "mail1", "reason": "replaced", "found": self.search(), "expendable": []}
        return self.bench.run("host_retirement", {**options, **self.groups})

    def retire(self) -> dict:
        result = self.check_retirement()
        assert not result.get("failed"), result["msg"]
        self.bench.succeed("private_key", keys=retired_keys(result["results"], [self.item]), **self.groups)
        return result


@pytest.fixture(name="people", scope="module")
def _people(tmp_path_factory):
    directory = tmp_path_factory.mktemp("agents")
    names = ("anna", "ben", "carl")
    return {name: story.make_agent(directory, name, "EC:P-256", wrapping="RSA:2048") for name in names}


@pytest.fixture(name="bench")
def _bench(tmp_path: Path, people) -> Bench:
    return Bench(tmp_path, people)


@pytest.mark.parametrize("kind", [Tokens, Files])
def test_successor_and_predecessor_are_audited_reported_as_stolen_and_retired(bench, kind):
    host = Host(kind(bench))
    old_id = host.rotate()
    next_id = host.add_successor()
    (in_use,) = host.store.list_in_use()
    assert host.list_roles() == {in_use: "in use", old_id[:ID_DIGITS]: "predecessor", next_id[:ID_DIGITS]: "successor"}
    assert host.audit() == set()

    for key_id in (old_id, next_id):
        theft = host.report_theft(key_id)
        assert theft["affected_hosts"] == ["mail1"]
        assert key_id[:16] in " ".join(theft["left"])
    assert host.audit() == {("KL043", old_id), ("KL043", next_id)}

    host.retire()
    assert host.store.list_all() == set()


def test_other_keys_of_a_token_are_reported_only_if_it_is_searched(bench):
    host = Host(Tokens(bench))
    old_id = host.rotate()
    foreign = bench.token.key("mail.other", usage="signature")
    other_id = bench.succeed("private_key", keys=[foreign])["results"][0]["key_id"]
    near = host.list_roles()
    host.near_keys = None  # as in an audit
    unsearched = host.list_roles()
    assert sorted(unsearched.values()) == ["in use", "predecessor"]

    host.tokens = [{"uri": bench.token.key(None)["key"], "pin": bench.token.pin, "probe": True}]
    assert host.list_roles() == near == {**unsearched, other_id[:ID_DIGITS]: None}
    assert [row["key_id"] for row in host.search()["results"]].count(old_id) == 1

    assert "object=mail.other" in " ".join(host.retire()["lines"])
    assert host.store.list_all() == {other_id[:ID_DIGITS]}


@pytest.mark.parametrize("is_searched", [False, True])
def test_a_predecessor_is_retired_with_the_pin_source_of_its_key(bench, is_searched):
    host = Host(Tokens(bench))
    pin_file = bench.directory / "pin"
    pin_file.write_text(host.item.pop("pin"))
    pin_file.chmod(0o600)
    host.item["key"] += f"&pin-source=file:{pin_file}"
    if is_searched:
        host.tokens = [{"uri": bench.token.key(None)["key"], "pin": bench.token.pin}]
    host.rotate()
    host.retire()
    assert host.store.list_all() == set()


def test_the_predecessor_of_a_lost_key_is_retired(bench):
    host = Host(Tokens(bench))
    old_id = host.rotate()
    bench.token.remove("mail", "ops")
    assert host.list_roles() == {old_id[:ID_DIGITS]: "predecessor"}
    host.retire()
    assert host.store.list_all() == set()


def test_a_signing_successor_on_a_token_has_the_usage_of_its_item(bench):
    host = Host(Tokens(bench), usage="authentication")
    host.provision()
    host.add_successor(sealed=False)
    assert host.audit(policy={"usages": {"signature": {"algorithms": ["rsa-3072"]}}}) == set()
    host.retire()
    assert host.store.list_all() == set()


def test_a_predecessor_on_its_token_is_not_lost(bench):
    host = Host(Tokens(bench))
    location = KeyLocation.of_item(host.item).locate_predecessor(host.rotate())
    options = {"keys": [host.store.item], "places": [location]}
    assert [row["state"] for row in bench.succeed("lost_key_info", **options)["results"]] == ["sound"]
    bench.token.remove(KeyLocation.parse(location).kind.get_name(location), "ops")
    assert [row["state"] for row in bench.succeed("lost_key_info", **options)["results"]] == ["lost"]


def test_both_keys_of_an_interrupted_switch_are_identified(bench, monkeypatch):
    def detach(*_arguments):
        raise TokenError("the token was detached")

    host = Host(Tokens(bench))
    old_id = host.provision()
    new_id = host.add_successor()
    with monkeypatch.context() as patch:
        patch.setattr(TokenRotation, "complete_activation", detach)
        assert bench.run("rotate", {"keys": [host.item], **bench.archiving})["failed"]
    assert len(host.store.list_in_use()) == 2

    assert host.list_roles() == {new_id[:ID_DIGITS]: "in use", old_id[:ID_DIGITS]: "predecessor"}
    assert host.audit() == set()
    refusal = host.check_retirement()
    assert [(remedy["action"], remedy["playbook"]) for remedy in refusal["remedies"]] == [("run", "apply")]
    assert "id=" not in refusal["msg"]

    bench.succeed("rotate", keys=[host.item], **bench.archiving)
    host.retire()
    assert host.store.list_all() == set()
