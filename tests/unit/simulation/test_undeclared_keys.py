# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key that the vault knows and no list declares is a problem once it needs a person, unless it is unmanaged."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from issuers.new_fleet import build_issuer
from plays import problem_ends
from plays.counted_fleet import CountedFleet
from plays.host_side import openssl
from plays.story import create_scene
from simulation.clock import Clock
from simulation.player.runs import Outcome, Run

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import item_descriptions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

PLAY = "site.yml"


class Fleet(CountedFleet):
    """The host ``host0``, whose inventory has a signing key without a certificate, and a CA on the host ``ca``."""

    def __init__(self, directory: Path, clock: Clock) -> None:
        super().__init__(directory, 1)
        self.clock = clock
        self.items = self.hosts["host0"]["keyops_keys"]
        self.items.append({"key": f"{directory}/host0/jwt.key", "usage": "signature", "algorithm": "ec-p256"})
        self.hosts["host0"]["keyops_audit_paths"] = [f"{directory}/host0"]
        self.shared["keyops_strict"] = True
        self.shared["keyops_audit_weak_keys"] = "off"
        self.shared["keyops_trusted_roots"] = [{"host": "ca", "certificate": self.root["certificate"]}]

    def run(self, playbook: str, succeeds: bool = True, check_mode: bool = False, **variables: object) -> Outcome:
        outcome = self.play(Run(playbook, variables, check_mode=check_mode), **self.shared)
        assert outcome.succeeded == succeeds, outcome.message
        return outcome

    def add_archived(self, name: str = "doc", **options: object) -> dict:
        item = {"key": f"{self.directory}/host0/{name}.key", "usage": "key_agreement", "algorithm": "ec-p256"}
        self.items.append({**item, **options})
        return self.items[-1]

    def add_tls(self, name: str = "api", days: int = 365, **options: object) -> dict:
        return self.declare("host0", name, "tls_client", build_issuer(self.root, "ca", days=days), **options)

    def add_member(self) -> dict:
        return self.add_tls(crl_file=f"{self.directory}/host0/crls.pem")

    def undeclare(self, item: dict) -> dict:
        """Provision all items, and then delete this one."""
        self.run("provision")
        self.items.remove(item)
        return item

    def unmanage(self, item: dict) -> None:
        """Run once with an item that makes this one's key unmanaged."""
        self.items.append({**{name: item[name] for name in ("key", "match") if name in item}, "state": "unmanaged"})
        assert self.run("apply").changed
        self.items.pop()

    def repeat(self, playbook: str) -> problem_ends.Runner:
        return lambda variables: self.play(Run(playbook, variables), **self.shared)

    def hand_to_play(self, *items: dict) -> None:
        """Provision all items, and then leave these to a team's play."""
        self.run("provision")
        (self.directory / PLAY).touch()
        with open_vault({"path": str(self.vault_path)}) as vault:
            for item in items:
                self.items.remove(item)
                files = {"certificate": item["certificate"]} if "certificate" in item else {}
                description = item_descriptions.Description(
                    item["key"], is_encrypted="passphrase" in item, files=files, playbook=PLAY
                )
                item_descriptions.record(vault, "host0", [description])

    def replace_agents(self) -> None:
        (self.directory / "successors").mkdir()
        self.shared["keyops_recovery_groups"] = create_scene(self.directory / "successors", agents=2).groups()

    def audit(self, succeeds: bool = True) -> dict:
        self.run("audit", succeeds, keyops_audit_dir=f"{self.directory}/audit")
        return json.loads((self.directory / "audit/audit.json").read_text())

    def list_findings(self, succeeds: bool = True) -> list[tuple[str, str, str]]:
        """Return the ID, severity and location of the findings about undeclared keys, which all ask for an item."""
        rows = [row for row in self.audit(succeeds)["findings"] if row["slug"].startswith("undeclared-")]
        assert all("to keyops_keys" in row["remedy"] for row in rows)
        return [(row["id"], row["severity"], row["place"]) for row in rows]

    def read_advice(self, succeeds: bool = True) -> tuple[bool, str]:
        """Return whether the status advises to run apply, and the text of its steps."""
        self.run("status", succeeds, keyops_status_file=f"{self.directory}/status.json")
        steps = json.loads((self.directory / "status.json").read_text())["next"]
        commands = " ".join(step["command"] or "" for step in steps)
        return "lifecycle.apply" in commands, " ".join(step["text"] for step in steps)

    def steal(self, item: dict, succeeds: bool) -> Outcome:
        stolen = self.directory / "stolen.pem"
        if not stolen.exists():
            shutil.copy(item["certificate"], stolen)
        self.clock.advance(seconds=2)
        return self.run("compromise", succeeds, keyops_compromised_certificate=str(stolen), keyops_reason="stolen")


@pytest.fixture
def fleet(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Fleet]:
    monkeypatch.chdir(tmp_path)
    clock = Clock()
    # The agents' certificates are valid from the real time at which the test creates them.
    clock.advance(hours=1, seconds=(times.now() - clock.now()).total_seconds())
    with clock.install():
        yield Fleet(tmp_path / "fleet", clock)


def assert_reports(fleet: Fleet, item: dict, problem: str, succeeds: bool = False) -> None:
    for playbook in ("rotate", "archive"):
        screen = fleet.run(playbook, succeeds).screen
        assert screen.count(f"{item['key']} is not in this run's keyops_keys") == 1, playbook
        assert problem in screen and "Add it to keyops_keys" in screen, playbook


def assert_silent(fleet: Fleet) -> None:
    for playbook in ("rotate", "archive"):
        screen = fleet.run(playbook).screen
        assert "keyops_keys" not in screen, screen


def test_a_lost_key_is_reported_until_it_is_given_up(fleet: Fleet) -> None:
    item = fleet.undeclare(fleet.add_archived())
    assert_silent(fleet)
    assert fleet.list_findings() == []

    Path(item["key"]).unlink()
    assert_reports(fleet, item, "it is lost")
    assert "it is lost" in fleet.run("archive", False, check_mode=True).screen
    assert fleet.list_findings(succeeds=False) == [("KL061", "high", item["key"])]

    fleet.items.append(item)
    assert "lifecycle.request" in fleet.run("archive", succeeds=False).message
    fleet.items.remove(item)
    problem_ends.check(
        "lost-key-without-item", fleet.repeat("apply"), "state: unmanaged", lambda _: fleet.unmanage(item)
    )
    assert_silent(fleet)
    assert fleet.list_findings() == []


def test_archive_reports_a_lost_key_while_it_archives_others(fleet: Fleet) -> None:
    fleet.add_archived("mail")
    item = fleet.undeclare(fleet.add_archived())
    Path(item["key"]).unlink()
    assert_reports(fleet, item, "it is lost")


def test_a_host_without_items_is_checked_but_need_not_answer(fleet: Fleet) -> None:
    item = fleet.undeclare(fleet.add_archived())
    fleet.items.clear()
    Path(item["key"]).unlink()
    assert "it is lost" in fleet.run("rotate", succeeds=False).screen
    assert "it is lost" in fleet.run("archive", succeeds=False).screen
    assert fleet.list_findings(succeeds=False) == [("KL061", "high", item["key"])]

    fleet.unreachable.add("host0")
    screen = fleet.run("rotate").screen
    assert f"was not checked ({item['key']})" in screen and "it is lost" not in screen
    assert "so that this run can log in to the host" in screen


def test_archive_fails_no_host_that_has_nothing_to_archive(fleet: Fleet) -> None:
    fleet.run("archive")
    assert not fleet.vault_path.exists()

    fleet.undeclare(fleet.add_archived())
    fleet.unreachable.add("host0")
    assert "was not checked" in fleet.run("archive").screen
    fleet.hosts["host0"]["keyops_recovery_groups"] = "{{ lookup('file', 'missing') }}"
    fleet.run("archive", keyops_strict=False)

    fleet.vault_path.write_text("not a database")
    assert "were not checked" in fleet.run("archive").screen
    fleet.shared["keyops_vault"] = {"path": "{{ lookup('file', 'missing') }}"}
    fleet.run("archive", keyops_strict=False)


def test_a_key_whose_item_has_moved_with_it_is_not_lost(fleet: Fleet) -> None:
    item = fleet.add_archived()
    fleet.run("provision")
    item["key"] = str(Path(item["key"]).rename(fleet.directory / "host0/moved.key"))
    assert fleet.list_findings() == []
    assert_silent(fleet)


def test_old_keys_and_age_identities_belong_to_their_items(fleet: Fleet) -> None:
    fleet.add_archived()
    fleet.add_archived("sops", format="age", algorithm="x25519")
    fleet.run("provision")
    fleet.clock.advance(days=2)
    assert fleet.run("rotate", keyops_rotate_before=times.format_time(fleet.clock.now())).changed
    fleet.replace_agents()
    assert "this run's keyops_keys" not in fleet.run("rotate").screen


def test_an_unrecoverable_key_is_reported_until_it_is_archived_again(fleet: Fleet) -> None:
    item = fleet.undeclare(fleet.add_archived())
    fleet.replace_agents()
    assert_reports(fleet, item, "today's agents cannot recover it")

    run = fleet.repeat("archive")
    problem_ends.check("undeclared-key-unrecoverable", run, "Add it", lambda _: fleet.items.append(item))
    fleet.items.remove(item)
    assert_silent(fleet)


def test_a_key_that_is_beyond_recovery_is_reported_until_it_is_written_off(fleet: Fleet) -> None:
    item = fleet.undeclare(fleet.add_archived())
    (group,) = fleet.shared["keyops_recovery_groups"]
    group["lost"] = [agent["name"] for agent in group["agents"]]
    assert "today's agents cannot recover it" in fleet.run("rotate", succeeds=False).screen

    advises_apply, text = fleet.read_advice(succeeds=False)
    assert not advises_apply and f"Add host0:{item['key']} to keyops_keys" in text
    fleet.items.append(item)
    assert fleet.read_advice(succeeds=False)[0]
    fleet.items.remove(item)

    fleet.play(Run("agents", {"keyops_write_off": "host0", "keyops_reason": "not needed"}), **fleet.shared)
    assert "cannot recover it" not in fleet.run("rotate").screen


def test_a_due_crl_is_reported_until_the_key_is_declared(fleet: Fleet) -> None:
    fleet.shared["keyops_audit_fail_at"] = "critical"  # the agents' certificates expire meanwhile
    item = fleet.undeclare(fleet.add_member())
    assert_silent(fleet)

    fleet.clock.advance(days=12)
    assert_reports(fleet, item, "the CRL of its CA", succeeds=True)
    fleet.clock.advance(days=23)
    for playbook in ("rotate", "archive"):
        problems = fleet.run(playbook, succeeds=False).problems
        assert [problem.id for problem in problems] == ["undeclared-key-overdue"] * 2
        assert "a CRL in its crl_file" in problems[0].text and "the CRL of its CA" in problems[1].text
    assert fleet.list_findings() == [("KL063", "high", item["key"])]
    advises_apply, text = fleet.read_advice(succeeds=False)  # for the agents' certificates
    assert not advises_apply and f"{item['key']} to keyops_keys" in text

    fleet.items.append(item)
    assert fleet.read_advice(succeeds=False)[0]
    assert_silent(fleet)
    assert fleet.list_findings() == []


def test_a_crl_that_a_declared_key_keeps_current_is_not_reported(fleet: Fleet) -> None:
    fleet.add_tls("www")
    item = fleet.add_member()
    fleet.run("provision")
    del item["crl_file"]
    fleet.undeclare(item)
    for _night in range(2):
        fleet.clock.advance(days=10, hours=12)
        assert_silent(fleet)


def test_an_expired_certificate_is_a_finding_and_counts_in_the_totals(fleet: Fleet) -> None:
    item = fleet.undeclare(fleet.add_tls(days=5, passphrase="a long secret"))
    fleet.clock.advance(days=6)
    assert fleet.list_findings(succeeds=False) == [("KL062", "high", item["key"])]
    summary = fleet.audit(succeeds=False)["summary"]
    assert summary["expired_certificates"] == 1
    advises_apply, text = fleet.read_advice(succeeds=False)
    assert not advises_apply and "to keyops_keys" in text
    assert "Add it to keyops_keys" in fleet.run("rotate", succeeds=False).screen

    Path(item["key"]).unlink()
    assert fleet.audit()["summary"]["keys"] == summary["keys"] - 1
    assert fleet.list_findings() == []
    assert_silent(fleet)
    assert "to keyops_keys" not in fleet.read_advice()[1]


def test_a_due_certificate_is_advice_and_an_overdue_one_a_problem(fleet: Fleet) -> None:
    item = fleet.undeclare(fleet.add_tls(days=9))
    fleet.clock.advance(days=5)
    assert "is not in keyops_keys" in fleet.run("apply").screen

    fleet.clock.advance(days=3)
    problem_ends.check("undeclared-key-overdue", fleet.repeat("apply"), "Add it", lambda _: fleet.items.append(item))


def test_a_ca_that_the_run_asks_for_another_key_has_no_overdue_crl(fleet: Fleet) -> None:
    fleet.add_tls("www")
    fleet.undeclare(fleet.add_tls())
    fleet.clock.advance(days=28)
    fleet.run("apply")


def test_an_unmanaged_key_keeps_its_files_and_fails_nothing_until_it_is_declared_again(fleet: Fleet) -> None:
    fleet.prove_once()
    archived = fleet.add_archived()
    member = fleet.add_tls(days=5, crl_file=f"{fleet.directory}/host0/crls.pem")
    fleet.run("apply")
    files = {path: path.read_bytes() for path in (fleet.directory / "host0").glob("*.*")}

    archived["state"] = member["state"] = "unmanaged"
    fleet.clock.advance(days=6)
    assert fleet.run("apply", check_mode=True).changed
    assert fleet.run("apply").screen.count("is now unmanaged") == 2
    for _has_items in (True, False):
        assert not fleet.run("apply").changed
        assert_silent(fleet)
        assert "1 recoverable" in fleet.run("status").screen
        assert [row["detail"] for row in fleet.audit()["findings"] if row["host"] == "host0"] == []
        fleet.items[:] = [item for item in fleet.items if "state" not in item]
    assert {path: path.read_bytes() for path in files} == files

    del member["state"]
    fleet.items.append(member)
    assert fleet.run("apply").changed
    fleet.items.remove(member)
    fleet.clock.advance(days=6)
    assert "undeclared-key-overdue" in fleet.run("apply", succeeds=False).screen
    assert "KL062" in fleet.run("status", succeeds=False).screen


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("keeps_item", [False, True])
def test_the_ban_of_an_unmanaged_key_is_found(fleet: Fleet, keeps_item: bool) -> None:
    (fleet.directory / "elsewhere").mkdir(mode=0o700)
    item = fleet.add_tls(key=f"{fleet.directory}/elsewhere/api.key")
    fleet.unmanage(fleet.undeclare(item))
    if keeps_item:
        fleet.items.append({**item, "state": "unmanaged"})

    assert item["key"] in fleet.steal(item, succeeds=False).screen.partition("Left to do")[2]
    assert "KL043" in fleet.run("status", succeeds=False).screen

    fleet.items[1:] = [item]
    fleet.steal(item, succeeds=True)


def test_an_unmanaged_pattern_may_lose_its_matches(fleet: Fleet) -> None:
    match = fleet.directory / "host0/doc1.key"
    openssl("genpkey", "-algorithm", "X25519", "-out", match)
    pattern = {"key": str(match.parent), "match": "doc*.key", "usage": "key_agreement"}
    fleet.items.append(pattern)
    fleet.unmanage(fleet.undeclare(pattern))
    match.unlink()
    assert_silent(fleet)


def test_an_unmanaged_item_needs_a_valid_location(fleet: Fleet) -> None:
    fleet.items.append({"key": "api.key", "state": "unmanaged"})
    assert "needs an absolute path" in fleet.run("apply", succeeds=False).message


def test_status_advises_no_provisioning_for_a_missing_key_without_an_item(fleet: Fleet) -> None:
    item = fleet.add_tls()
    fleet.run("provision")
    Path(item["key"]).unlink()
    fleet.run("rotate", succeeds=False)
    assert "lifecycle.apply" in fleet.run("status", succeeds=False).screen

    fleet.items.remove(item)
    screen = fleet.run("status").screen
    assert "lifecycle.apply" not in screen and "to keyops_keys" in screen


def assert_names_play(text: str, variable: str = "") -> None:
    assert f"{PLAY} {variable}--limit host0," in text and "to keyops_keys" not in text, text


def read_remedy(fleet: Fleet, finding_id: str) -> str:
    fleet.shared["keyops_audit_fail_at"] = "never"
    (remedy,) = [row["remedy"] for row in fleet.audit()["findings"] if row["id"] == finding_id]
    return remedy


def test_healthy_keys_of_a_play_cause_no_finding_and_no_advice(fleet: Fleet) -> None:
    fleet.add_archived()
    fleet.add_archived("locked", passphrase="a long secret")
    fleet.add_tls(passphrase="a long secret")
    fleet.add_tls("www")
    fleet.hand_to_play(*fleet.items)

    assert [row["detail"] for row in fleet.audit()["findings"] if row["host"] == "host0"] == []
    assert_silent(fleet)
    assert "keyops_keys" not in fleet.run("status").screen


def test_the_play_is_named_for_its_expired_key(fleet: Fleet) -> None:
    fleet.hand_to_play(fleet.add_tls(days=5))
    fleet.clock.advance(days=6)

    assert_names_play(read_remedy(fleet, "KL062"))
    assert_names_play(fleet.run("status", succeeds=False).screen)
    assert_names_play(fleet.run("rotate", succeeds=False).screen)


def test_the_play_is_named_for_its_lost_key_and_for_the_request(fleet: Fleet) -> None:
    item = fleet.add_archived()
    fleet.hand_to_play(item)
    Path(item["key"]).unlink()
    recovers = "-e keyops_apply_recover=true "

    assert_names_play(read_remedy(fleet, "KL061"), recovers)
    assert_names_play(fleet.run("archive", succeeds=False).screen, recovers)
    fleet.run("request", keyops_host="host0", keyops_reason="lost", keyops_request_places=item["key"])
    screen = fleet.run("status").screen
    assert_names_play(screen, recovers)
    assert "lifecycle.recover" not in screen


def test_the_play_is_named_for_its_unarchived_key(fleet: Fleet) -> None:
    fleet.hand_to_play(fleet.add_archived(archive=False, algorithm="x25519"))

    assert_names_play(read_remedy(fleet, "KL010"))


def test_the_play_is_named_for_its_banned_key(fleet: Fleet) -> None:
    item = fleet.add_archived()
    fleet.hand_to_play(item)
    (key_id,) = [row["key_id"] for row in fleet.audit()["keys"] if row["place"] == item["key"]]
    fleet.run("compromise", False, keyops_compromised_keys=key_id, keyops_reason="stolen")

    assert_names_play(read_remedy(fleet, "KL043"))
    assert_names_play(fleet.run("status", succeeds=False).screen)


@pytest.mark.parametrize("remedy", ["declare", "run its play"])
def test_compromise_fails_for_a_crl_file_that_it_cannot_update(fleet: Fleet, remedy: str) -> None:
    client = fleet.add_tls("client")
    member = fleet.undeclare(fleet.add_member())
    for _attempt in range(2):
        outcome = fleet.steal(client, succeeds=False)
        assert f"The crl_file of host0:{member['key']}" in outcome.screen.partition("Left to do")[2]
        assert "Add it to keyops_keys" in outcome.message

    fleet.items.append(member)
    if remedy == "run its play":
        fleet.undeclare(member)
    fleet.steal(client, succeeds=True)


def test_compromise_passes_once_a_removed_service_is_declared_absent(fleet: Fleet) -> None:
    client = fleet.add_tls("client")
    member = fleet.undeclare(fleet.add_member())
    for option in ("key", "certificate", "crl_file"):
        Path(member[option]).unlink()
    assert "state: absent" in fleet.steal(client, succeeds=False).message

    fleet.items.append({"key": member["key"], "usage": "signature", "state": "absent"})
    fleet.undeclare(fleet.items[-1])
    fleet.steal(client, succeeds=True)


def test_compromise_fails_for_a_member_without_roots(fleet: Fleet) -> None:
    client = fleet.add_tls("client")
    fleet.add_member()
    fleet.run("provision")
    del fleet.shared["keyops_trusted_roots"]
    assert "has no keyops_trusted_roots" in fleet.steal(client, succeeds=False).message


def test_a_departure_fails_for_a_crl_file_that_it_cannot_update(fleet: Fleet) -> None:
    fleet.add_tls("alice", key_owner="alice@example.com", names=["alice@example.com"])
    fleet.undeclare(fleet.add_member())
    outcome = fleet.run("compromise", False, keyops_departed_owner="alice@example.com", keyops_reason="resigned")
    assert "The crl_file of host0" in outcome.message


def test_compromise_ignores_a_crl_file_without_the_revoking_ca(fleet: Fleet) -> None:
    other = fleet.declare("ca", "other", "ca", "self_signed")
    client = fleet.declare("host0", "client", "tls_client", build_issuer(other, "ca"))
    fleet.undeclare(fleet.add_member())
    fleet.steal(client, succeeds=True)
