# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""No procedure leaves a quorum of an ML-KEM key's shares without the post-quantum layer, and each remedy works."""

from __future__ import annotations

import contextlib
import re
import shutil
from types import SimpleNamespace
from unittest import mock

import pytest
from agents import company
from agents.post import Post
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import mlkem
from plays import story
from rotation.renewing import Roles

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    OptionError,
    PolicyRefused,
    PostQuantumLayerRefused,
    RecoveryGroupError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import post_quantum_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import layered_approvals
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.retention import share_statements
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.audit import vault_facts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


@pytest.fixture(name="firm")
def _firm(people, tmp_path):
    """mail1 has an ML-KEM key, and mail2 an EC key. anna's share lacks the layer, so no other share may lack it."""
    copies = shutil.copytree(people["anna"].folder.parent, tmp_path / "people")
    firm = company.Company(tmp_path, {path: story.Agent(agent.name, copies / path) for path, agent in people.items()})
    for name in ("ben", "carl"):
        firm.people[name].make_post_quantum_key()
    firm.key_ids["mail1"] = firm.scene.generate(
        firm.scene.machine("mail1"), usage="key_transport", algorithm="ml-kem-768"
    )
    firm.archive("mail1")
    firm.archive("mail2")
    return firm


@contextlib.contextmanager
def old_library():
    unsupported = SimpleNamespace(generate=mock.Mock(side_effect=UnsupportedAlgorithm("no ML-KEM")))
    post_quantum_keys.import_library.cache_clear()
    with mock.patch.object(mlkem, "MLKEM768PrivateKey", unsupported):
        yield


def list_objects(firm, prefix):
    with open_vault({"path": str(firm.path)}, True) as vault:
        return list(vault.list(prefix))


def assert_protected(firm):
    with open_vault({"path": str(firm.path)}, True) as vault:
        assert firm.key_ids["mail1"] not in vault_facts.read_vault(vault, ()).unlayered


class WatchedPost(Post):
    """Audits the vault after each round, since the last one destroys the intermediate messages."""

    def run(self, *arguments, **options):
        result = super().run(*arguments, **options)
        assert_protected(self.firm)
        return result


def test_the_escrow_group_needs_the_layer_too_and_its_deposit_keeps_it(firm):
    host = firm.scene.machine("mail1")
    firm.members["notary"] = ["nina", "otto"]
    firm.thresholds["notary"] = 2
    for check_mode in (True, False):
        result = firm.scene.archive(host, key_owner="owner", recovery_groups=firm.groups(), check_mode=check_mode)
        assert result["error_class"] == "PostQuantumLayerRefused"
        assert "'notary' has no post_quantum_certificate: nina, otto. Remedy: At least 1" in result["msg"]
        assert not result["results"][0]["alarm"]
    assert len(list_objects(firm, "sealed/")) == 2
    assert firm.read_status()["keys"][firm.key_ids["mail1"]]["recoverable"]

    firm.people["nina"].make_post_quantum_key()
    firm.archive("mail1")
    firm.write_deposit()
    with open_vault({"path": str(firm.deposit_path)}, True) as deposit:
        assert len(deposit.list("shares/")) == 1
    assert firm.recover(firm.deposit_path, "mail1", ["nina", "otto"])


def test_no_key_is_generated_that_could_not_be_archived(firm):
    host = firm.scene.machine("mail3")
    kem = {"key": str(host.folder / "kem.key"), "usage": "key_transport", "algorithm": "ml-kem-1024"}
    other = {"key": str(host.folder / "ec.key"), "usage": "key_agreement", "algorithm": "ec-p256"}
    firm.members["office"] = ["anna", "ben", "emil"]
    unprepared = {"key_owner": "owner", "recovery_groups": firm.groups()}
    for check_mode in (True, False):
        with pytest.raises(PostQuantumLayerRefused, match=r"kem\.key was not generated"):
            host.run("provision", check_mode, keys=[kem, other], **unprepared)
    assert [path.name for path in host.folder.glob("*.key")] == ["ec.key"]
    assert len(list_objects(firm, "sealed/")) == 3

    migrated = {**kem, "key": other["key"]}
    for check_mode in (True, False):
        result = Roles(host).rotate([migrated], check_mode, **unprepared)
        assert result["error_class"] == "PostQuantumLayerRefused"
    assert not list(host.folder.glob("*.next"))

    firm.people["emil"].make_post_quantum_key()
    prepared = {"key_owner": "owner", "recovery_groups": firm.groups()}
    assert not Roles(host).rotate([migrated], **prepared).get("failed")
    assert host.run("provision", keys=[kem, migrated], **prepared)["changed"]
    assert not host.run("provision", keys=[kem, migrated], **unprepared)["changed"]


def test_an_agents_own_ml_kem_key_is_not_archived(firm):
    host = firm.scene.machine("desk")
    shutil.copy(firm.people["ben"].folder / "post-quantum.key", host.folder / "mail.key")
    with pytest.raises(RecoveryGroupError, match="post-quantum key of the agent 'ben'"):
        firm.scene.archive(host, item={"usage": "key_transport"}, recovery_groups=firm.groups())


def test_an_old_library_neither_requests_nor_approves_but_serves_other_keys(firm):
    host = firm.scene.machine("mail1")
    key_ids = list(firm.key_ids.values())
    with old_library(), pytest.raises(PostQuantumLayerRefused, match="Install a newer one"):
        firm.scene.ask(host, key_ids, "owner")
    assert not list_objects(firm, "requests/")

    request_id = firm.scene.ask(host, key_ids, "owner")
    with old_library():
        result = firm.people["anna"].approve(firm.path, request_id, "owner")
    assert [row["key_id"] for row in result["results"] if row["changed"]] == [firm.key_ids["mail2"]]
    assert "Install a newer one" in result["unreleased"][0]
    assert firm.people["anna"].approve(firm.path, request_id, "owner")["changed"]


def test_a_request_without_a_key_for_the_layer_is_not_approved(firm):
    host = firm.scene.machine("mail1")
    key_ids = [firm.key_ids["mail1"]]
    with mock.patch.object(layered_approvals, "generate_request_key", return_value=None):  # as 1.0.0 could
        request_id = firm.scene.ask(host, key_ids, "owner")
    with pytest.raises(PostQuantumLayerRefused, match="with another reason"):
        firm.people["ben"].approve(firm.path, request_id, "owner")
    assert not list_objects(firm, "approvals/")

    request_id = firm.scene.ask(host, key_ids, "owner", reason="again")
    assert firm.people["ben"].approve(firm.path, request_id, "owner")["changed"]
    assert_protected(firm)


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(
    ("members", "options", "cause", "unprepared"),
    [
        (["anna", "ben", "emil"], {}, "successor 'emil'", "emil"),
        (["anna", "ben", "emil"], {"lost": ["carl"], "successors": {"carl": "emil"}}, "successor 'emil'", "emil"),
        (
            ["anna", "ben", "dora"],
            {"lost": ["carl"], "successors": {"carl": "dora"}, "recipient": "anna"},
            "recipient 'anna'",
            "anna",
        ),
        (["anna", "ben", "carl", "emil"], {}, "anna, emil. Remedy: At least 1", "emil"),
        (["anna", "ben", "carl", "dora"], {"prover": "anna"}, "prover 'anna'", "anna"),
    ],
)
def test_no_letter_is_written_until_the_agent_has_enrolled_again(firm, members, options, cause, unprepared):
    firm.members["office"] = members
    post = WatchedPost(firm)
    post.extra = options
    result = post.run()
    assert cause in result["problems"][0] and not result["results"]

    firm.people[unprepared].make_post_quantum_key()
    post.converge()
    assert firm.recover(firm.path, "mail1", members[-2:])


def test_a_resharing_needs_a_recipient_whom_the_inventory_lists(firm):
    post = WatchedPost(firm)
    firm.members["office"] = ["dora", "pia"]
    assert "Keep anna in the group" in post.run()["problems"][0]
    for members in (["anna", "dora", "pia"], ["dora", "pia"]):
        firm.members["office"] = members
        post.converge()
    assert firm.recover(firm.path, "mail1", ["dora", "pia"])


def test_an_agent_moves_to_ml_kem_1024_as_their_own_successor(reported, firm):
    def list_reported():
        result = firm.controller.run(
            "fleet_audit", gathered={}, recovery_groups=firm.groups(), policy="cnsa-2.0", weak_keys="off"
        )
        details = " ".join(row["detail"] for row in result["audit"]["findings"])
        return sorted(re.findall(r"agent (\w+) is ml-kem-768", details))

    assert list_reported() == ["ben", "carl"]
    policy = {"usages": {"key_transport": {"minimum_layer_algorithm": "ml-kem-1024"}}}
    with pytest.raises(PolicyRefused, match="carl is ml-kem-768"):
        firm.scene.archive(firm.scene.machine("mail1"), recovery_groups=firm.groups(), policy=policy)
    assert not firm.people["carl"].make_post_quantum_key(algorithm="ml-kem-1024")["changed"]
    assert "--dir NEW" in reported[-1].format()

    firm.people["again/carl"].make_post_quantum_key(algorithm="ml-kem-1024")
    firm.replace("office", "carl", "again/carl")
    WatchedPost(firm).converge()
    assert list_reported() == ["ben"]
    assert firm.recover(firm.path, "mail1", ["ben", "again/carl"])
    assert not firm.recover(firm.path, "mail1", ["ben", "carl"])


def test_shares_without_the_layer_do_not_accumulate_over_handovers(firm):
    """The group would again have only one agent without a key, but anna's share has been in the vault too."""
    firm.hand_over("office", "anna", "dora")
    before = list_objects(firm, "approvals/")
    with pytest.raises(PostQuantumLayerRefused, match="successor 'emil'"):
        firm.people["ben"].hand_over(firm.path, firm.people["emil"])
    assert list_objects(firm, "approvals/") == before


def test_a_repair_without_letters_needs_the_recipients_certificate(firm):
    anna, ben, carl, dora = (firm.people[name] for name in ("anna", "ben", "carl", "dora"))
    with pytest.raises(PostQuantumLayerRefused, match="choose a recipient who has one"):
        ben.repair(firm.path, anna, carl, dora)
    with pytest.raises(OptionError, match="belongs to another agent"):
        ben.repair(
            firm.path, anna, carl, dora, recipient_post_quantum_certificate=dora.option()["post_quantum_certificate"]
        )
    assert not list_objects(firm, "approvals/")

    ben.repair(
        firm.path, anna, carl, dora, recipient_post_quantum_certificate=carl.option()["post_quantum_certificate"]
    )
    assert carl.repair(firm.path, anna, carl, dora)["changed"]
    with open_vault({"path": str(firm.path)}, True) as vault:
        assert not share_statements.read(vault, with_layer=False)
