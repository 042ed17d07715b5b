# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A lost quorum and a declined handover on a real server, each duty with the credential that the role vault creates."""

from __future__ import annotations

from functools import partial

import pytest
from agents import lost_quorum
from agents.lost_quorum import Firm, Officer, join_lines
from plays import problem_ends, story
from vaults.openbao_cluster import Cluster
from vaults.openbao_duties import Server

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    records,
    retired_revisions,
    retirement_waits,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

pytestmark = pytest.mark.full


@pytest.fixture(scope="module")
def people(tmp_path_factory):
    return lost_quorum.enrol(tmp_path_factory.mktemp("people"))


class Site:
    """A company whose vault is on a server. Letters are files."""

    def __init__(self, firm: Firm, server: Server) -> None:
        self.firm = firm
        self.logins = {
            duty: server.log_in(duty) for duty in ("archiver", "restorer", "auditor", "destroyer", "migrator")
        }
        self.server = server
        self.officer = Officer(firm)
        self.officer.options = {"vault": self.logins["migrator"], "letters_dir": str(self.officer.inbox.parent)}

    def archive(self, name: str) -> dict:
        host = self.firm.scene.machine(name)
        if name not in self.firm.key_ids:
            self.firm.key_ids[name] = self.firm.scene.generate(host)
        options = {"key_owner": "owner", "recovery_groups": self.firm.groups(), "vault": self.logins["archiver"]}
        return self.firm.scene.archive(host, **options)

    def read_status(self) -> dict:
        return self.firm.read_status(vault=self.logins["auditor"])

    def read_revisions(self, name: str) -> list:
        key_id = self.firm.key_ids[name]
        with open_vault(self.logins["auditor"], True) as vault:
            return records.read_valid(vault, [key_id])[key_id]

    def count_first_shares(self, name: str) -> int:
        with open_vault(self.logins["auditor"], True) as vault:
            return len(stored_shares.find(vault, retired_revisions.list_share_paths(self.read_revisions(name)[:1])))

    def destroy(self, name: str) -> dict:
        """Have Dora and Emil decide to destroy a host's key, and carry that out."""
        firm = self.firm
        options = {"purpose": "destroy", "keys": [firm.key_ids[name]], "reason": "erasure", **firm.sign_as_officer()}
        decision_id = firm.controller.run("decision_request", vault=self.logins["restorer"], **options)["decision_id"]
        for agent in ("dora", "emil"):
            firm.people[agent].decide(firm.path, decision_id, vault=self.server.log_in(agent))
        return firm.controller.run("key_destruction", decision_id=decision_id, vault=self.logins["destroyer"])


@pytest.fixture
def site(people, tmp_path):
    with Cluster(tmp_path / "cluster", 1) as cluster:
        server = Server(cluster, [people[name] for name in ("anna", "ben", "carl", "dora", "emil")])
        made = Site(Firm(tmp_path, people), server)
        made.archive("mail1")
        yield made


def test_a_revision_is_retired_only_with_the_duty_destroyer(site, monkeypatch):
    firm = site.firm
    officer = site.officer
    clock = lost_quorum.Clock(monkeypatch)
    site.archive("gone")
    firm.lose(anna="dora", ben="emil", carl="finn")
    site.officer.run()
    site.archive("mail1")
    officer.run(write_off=["gone"], reason="the host is gone")

    # Only a migrator or a destroyer can start the wait.
    (retirement,) = site.read_status()["status"]["retirements"]
    for who in ("archiver", "restorer", "auditor", "dora"):
        with open_vault(site.server.log_in(who)) as vault, pytest.raises(VaultForbidden):
            retirement_waits.start(vault, retirement["id"])

    # An agent's credential is enough to verify the new shares.
    dora = firm.people["dora"]
    encryption_key = str(dora.folder / "encryption.key")
    dora.decide(firm.path, retirement["id"], vault=site.server.log_in("dora"), encryption_key=encryption_key)
    officer.finish()
    result = site.read_status()
    assert result["not_recoverable"] == 0
    assert result["status"]["counts"]["written_off"] == 1
    assert result["status"]["retirements"][0]["not_before"]

    clock.advance(days=14)
    (problem,) = officer.run()["problems"]
    assert "set keyops_destroyer_vault to a login with the duty destroyer" in problem
    with pytest.raises(VaultForbidden):
        run_with_destroyer(site, "migrator")
    assert run_with_destroyer(site, "destroyer", check_mode=True)["changed"]
    assert site.count_first_shares("mail1") == 3

    assert run_with_destroyer(site, "destroyer")["converged"]
    assert site.count_first_shares("mail1") == 0
    assert site.read_status()["status"]["retirements"] == []
    assert [row["state"] for row in site.destroy("mail1")["results"]] == ["destroyed"]


def run_with_destroyer(site, duty, **options):
    """Run the module as its action does, which opens ``destroyer_vault``."""
    build_task = story.ControllerTask
    with open_vault(site.logins[duty]) as destroyer, pytest.MonkeyPatch.context() as patch:
        patch.setattr(story, "ControllerTask", partial(build_task, vaults={"destroyer_vault": destroyer}))
        return site.officer.run(**options)


def test_a_forged_mark_does_not_mislead_the_destroyer(site):
    site.firm.lose(anna="dora", ben="emil", carl="finn")
    site.officer.run()
    site.archive("mail1")
    with open_vault(site.logins["migrator"]) as vault:
        retired_revisions.mark(vault, site.read_revisions("mail1")[:1], "0" * 64)
    assert not site.destroy("mail1")["changed"]
    assert site.count_first_shares("mail1") == 3


def test_an_archiver_who_cannot_read_letters_respects_a_decline(site):
    officer = site.officer
    site.archive("mail2")
    site.firm.replace("office", "anna", "dora")
    letter = officer.find_letter("anna", "hand_over")
    with open_vault(site.logins["archiver"]) as vault, pytest.raises(VaultForbidden):
        mailbox.read_outstanding(vault)
    assert "the change to it is pending" in join_lines(site.archive("mail2")["warnings"])

    officer.reply(letter, "--decline", "wrong code")
    officer.run()
    (problem,) = problem_ends.call(lambda: site.archive("mail1"))({}).problems
    assert "'dora' was declined" in problem.text
    assert len(site.read_revisions("mail1")) == 1
